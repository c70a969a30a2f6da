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
      'if (record?.scope === placeholder.scope) return await settle(engine, own, work, settings)',
      '',
      'test/http/webhook/charset.test.ts',
      'two names that 0.2.0 read as one are two events',
    ],
    'event-of-the-former-release-runs-again': [
      'isFinished(record)) return { record, replayed: true }',
      'isFinished(record)) return await settle(engine, own, work, settings)',
      'test/http/webhook/charset.test.ts',
      'an event that is stored under its garbled id is a repeat',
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
  ...inFile('src/domain/job/encode-job.ts', {
    'earlier-worker-rounds-a-long-integer': [
      "losesDigits(text) ? text.replace('key', 'exactKey') : text",
      'text',
      'test/domain/user-text.test.ts',
      'only a job with a long integer lacks the member',
    ],
  }),
]
