import { inFile, type Mutant } from './mutant.ts'

const COSMOS = 'src/adapters/stores/cosmos'
const OPERATIONS = 'test/adapters/stores/cosmos/operations.release.test.ts'
const INBOX = 'test/adapters/stores/cosmos/inbox.release.test.ts'
const RELAY = 'test/adapters/stores/cosmos/relay.release.test.ts'
const CONFORMANCE = 'test/tools/conformance/cosmos.heavy.test.ts'

export const cosmosMutants: readonly Mutant[] = [
  ...inFile(`${COSMOS}/transaction/transaction.ts`, {
    'cosmos-any-409-is-a-duplicate': [
      'end.index > 0 || (end.code !== 409 && end.code !== 412)',
      'end.code !== 409 && end.code !== 412',
      OPERATIONS,
      'a 409 of one of the work’s documents is its failure',
    ],
    'cosmos-any-winner-is-our-commit': [
      'readable(winner?.effectivelyOnce)?.token === first.stamp.token',
      'winner !== undefined',
      OPERATIONS,
      'a replica without the record lets a duplicate run',
    ],
  }),
  ...inFile(`${COSMOS}/transaction/handle.ts`, {
    'cosmos-write-forgets-its-read': [
      'const ifMatch = this.#seen.get(write.id)?._etag',
      'const ifMatch = undefined',
      OPERATIONS,
      'a replace of a document that has changed since its read',
    ],
  }),
  ...inFile(`${COSMOS}/inbox/store.ts`, {
    'cosmos-waiting-key-read-stale': [
      'this.#held.catchUp()',
      'undefined',
      INBOX,
      'a message waits behind one that another process has stored',
    ],
  }),
  ...inFile(`${COSMOS}/outbox/change-feed.ts`, {
    'cosmos-copied-messages-copied-again': [
      'rows.slice(copied[id] ?? 0)',
      'rows',
      RELAY,
      'a copy that has failed halfway goes on with the next message',
    ],
  }),
  ...inFile('src/adapters/stores/documents/waiting-messages.ts', {
    'holding-next-of-key-stays-blocked': [
      'if (next !== undefined) await this.unblock(next)',
      '',
      CONFORMANCE,
      'of a key only the earliest waiting message is claimed',
    ],
  }),
]
