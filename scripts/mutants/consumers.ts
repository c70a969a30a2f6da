/** Mutants of messages that are sent at most once, of consumers without marks, and of replies. */
import { inFile, type Mutant } from './mutant.ts'

const ALREADY_DONE = 'test/domain/inbox/already-done.heavy.test.ts'
const HOSTED = 'test/domain/inbox/hosted.test.ts'
const PAUSE = 'test/admin/pause/pause.test.ts'
const SOURCE_MEMBERS = 'test/domain/inbox/source-members.test.ts'
const STOPPED_KEYS = 'test/domain/inbox/stopped-keys.test.ts'

export const consumerMutants: readonly Mutant[] = [
  ...inFile('src/domain/inbox/fallback/fallback.ts', {
    'quarantine-frees-its-key': [
      "return reason === 'exhausted' || reason === 'undecodable'",
      'return false',
      STOPPED_KEYS,
      'on memory I8: a message that is quarantined after its failures holds its key',
    ],
  }),
  ...inFile('src/domain/inbox/fallback/retry-by-host.ts', {
    'host-retries-a-message-with-a-key': [
      ' && key === undefined',
      '',
      STOPPED_KEYS,
      'on memory I8: an inbox stores a failed message that has a key',
    ],
  }),
  ...inFile('src/domain/inbox/settings.ts', {
    'duplicate-starts-its-handler': [
      'options.eager ?? !unmarked',
      'options.eager ?? false',
      STOPPED_KEYS,
      'on postgres the handler of an inbox does not start for a message that was applied',
    ],
  }),
  ...inFile('src/domain/inbox/consumer-lifecycle.ts', {
    'paused-consumer-starts-its-deliveries': ['!this.#isPaused &&', '', PAUSE, 'memory a paused consumer keeps'],
  }),
  ...inFile('src/domain/inbox/log-crash-detection.ts', {
    'stop-hides-the-crash-of-a-later-owner': [
      '(isOwn ? STOPPED : undefined)',
      'STOPPED',
      SOURCE_MEMBERS,
      'on memory an idle part is not suspected after a clean stop',
    ],
  }),
  ...inFile('src/domain/inbox/hosted/message-results.ts', {
    'key-goes-on-after-a-failure': [
      'this.#drop(rest)',
      'this.#drop([])',
      HOSTED,
      'on memory I8: receiveAll fails the rest of a key',
    ],
  }),
  ...inFile('src/domain/inbox/hosted/receive-messages.ts', {
    'unstored-message-is-checkpointed': [
      "this.#shared.settings.whenFailed === 'store'",
      'false',
      HOSTED,
      "on memory with 'store', receiveAll rejects",
    ],
  }),
  ...inFile('src/domain/relay/at-most-once.ts', {
    'at-most-once-sent-without-the-lane': [
      'if (!this.#own.answered(await deleteRows(this.#settings, this.#own.lease, rows), at)) return',
      'this.#own.answered(await deleteRows(this.#settings, this.#own.lease, rows), at)',
      'test/domain/relay/at-most-once.heavy.test.ts',
      'a relay that loses its lane between the read and the delete',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/inbox/unique-constraint-lookup.ts', {
    'already-done-for-any-constraint': [
      "return rows[0]?.['named'] === true",
      'return rows.length > 0',
      ALREADY_DONE,
      'another constraint of the table stays a failure',
    ],
  }),
  ...inFile('src/domain/inbox/fallback/fallback.ts', {
    'reply-skipped-for-redelivered-requests': [
      "verdicts[index] === 'duplicate' && !this.isRequest(one)",
      "verdicts[index] === 'duplicate' && one !== undefined",
      'test/domain/inbox/replies.heavy.test.ts',
      'memory R65: duplicates that are delivered again together',
    ],
    'outage-of-decode-counted': [
      '|| isOutage(notDecoded.error))',
      '|| (isOutage(notDecoded.error) && attempt < 0))',
      'test/domain/inbox/decode.test.ts',
      'on memory handle: an outage of the registry uses up no attempt',
    ],
  }),
  ...inFile('src/domain/inbox/message/content-fingerprint.ts', {
    'marks-of-whole-envelopes-forgotten': [
      ', former.fingerprint, ...former.formers]',
      ', ...former.formers]',
      'test/released/foreign-marks.test.ts',
      'envelope is a duplicate, also with unwrap and secrets',
    ],
  }),
  ...inFile('src/domain/inbox/message/identity.ts', {
    'own-cloud-event-with-another-mark': [
      'return isOwnEvent(id, eoid) ? { id } : { id, source }',
      'return isOwnEvent(id, eoid) ? { id, source } : { id, source }',
      'test/adapters/brokers/cloud-events.test.ts',
      'on memory JSON is applied once with the same body',
    ],
  }),
  ...inFile('src/adapters/brokers/route-by-topic.ts', {
    'one-broker-pauses-all': [
      "parks ? 'refused' : result.kind",
      "parks ? 'disconnected' : result.kind",
      'test/adapters/brokers/route-by-topic.test.ts',
      'the state is open with a warning while one broker is',
    ],
  }),
]
