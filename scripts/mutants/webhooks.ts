/** Mutants of webhook routes: who may send an event, which events are one, and what becomes of their text. */
import { inFile, type Mutant } from './mutant.ts'

export const webhookMutants: readonly Mutant[] = [
  ...inFile('src/adapters/webhooks/adyen.ts', {
    'one-signed-item-passes-a-batch': [
      'items.every((item) => isSigned(item, key))',
      'items.some((item) => isSigned(item, key))',
      'test/adapters/webhooks/providers.test.ts',
      'adyen: one item with a wrong signature refuses the whole post',
    ],
  }),
  ...inFile('src/http/webhook/apply.ts', {
    'accounts-share-event-ids': [
      'if (event.account !== undefined) parts.push',
      'if (event.account === "") parts.push',
      'test/http/webhook/route.test.ts',
      'the same id of other providers, scopes, endpoints and accounts is another event',
    ],
  }),
  ...inFile('src/http/webhook/route.ts', {
    'second-route-drops-its-event': [
      'if (isOfOthers) await this.#parking.hold(scoped)',
      '',
      'test/http/webhook/two-routes.test.ts',
      'of three routes that race, one runs and two park the event',
    ],
  }),
  ...inFile('src/http/webhook/redrive.ts', {
    'possible-repeat-runs-unasked': [
      'isTaken && !mayShare',
      'false',
      'test/http/webhook/two-routes.test.ts',
      'a parked event whose id another route has used since is listed again',
    ],
  }),
  ...inFile('src/http/webhook/former-event-ids.ts', {
    'placeholder-hides-other-events': [
      ' && !isPlaceholder(record) ?',
      ' ?',
      'test/released/webhooks.heavy.test.ts',
      'an event that 0.2.0 has parked stays parked if another event has used its id',
    ],
    'event-of-the-former-release-runs-again': [
      '? record : undefined',
      '? undefined : undefined',
      'test/http/webhook/charset.test.ts',
      'an event that is stored under its garbled id is a repeat',
    ],
  }),
  ...inFile('src/http/webhook/event-copies.ts', {
    'success-removes-the-copy-of-another-event': [
      'first === undefined || !isSameEvent(first, originOf(this.#setup, scoped))',
      'first === undefined',
      'test/http/webhook/kept-events.test.ts',
      'the success of another type neither removes a copy nor ends it as a repeat',
    ],
  }),
  ...inFile('src/adapters/webhooks/convert-to-utf8.ts', {
    'invalid-bytes-are-acknowledged': [
      'body && { ...post, body }',
      '{ ...post, body: body ?? post.body }',
      'test/http/webhook/charset.test.ts',
      'invalid bytes in application/xml are refused',
    ],
  }),
  ...inFile('src/domain/job/payload/encode-job.ts', {
    'earlier-worker-rounds-a-long-integer': [
      "losesDigits(text) ? text.replace('key', 'exactKey') : text",
      'text',
      'test/domain/user-text.test.ts',
      'only a job with a long integer is stored with',
    ],
  }),
]
