/** Mutants of webhook routes: who may send an event, and which events are one. */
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
]
