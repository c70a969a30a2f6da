/** Mutants of the MongoDB store: the majority, the end of a transaction, and the fence. */
import { inFile, type Mutant } from './mutant.ts'

const STORE = 'src/adapters/stores/mongodb'
const MAJORITY = 'test/adapters/stores/mongodb/majority.release.test.ts'
const FAULTS = 'test/adapters/stores/mongodb/faults.release.test.ts'
const CONTENDED_ROUTES = 'test/adapters/stores/mongodb/contention/routes.release.test.ts'
const CONTENDED_ORDER = 'test/adapters/stores/mongodb/contention/order.release.test.ts'
const CONTENDED_WORKS = 'test/adapters/stores/mongodb/contention/works.release.test.ts'
const MONGOOSE = 'test/adapters/stores/mongodb/mongoose.release.test.ts'
const UNAWAITED = 'test/adapters/stores/mongodb/unawaited.release.test.ts'
const LIVING = 'test/adapters/stores/mongodb/heartbeat/living.release.test.ts'
const SESSIONS = 'test/adapters/stores/mongodb/heartbeat/sessions.release.test.ts'
const ROUTERS = 'test/adapters/stores/mongodb/cluster-time.release.test.ts'
const JOB_CASES = 'test/tools/conformance/mongodb-job.heavy.test.ts'

export const mongodbMutants: readonly Mutant[] = [
  ...inFile(`${STORE}/connection/cluster-time.ts`, {
    'mongodb-time-stays-at-one-router': [
      'gossiping.advanceClusterTime(answer.time)',
      '',
      ROUTERS,
      'every kind of handler',
    ],
    'mongodb-silent-shard-ignored': ['return false', 'return true', ROUTERS, 'stores nothing if it misses its order'],
  }),
  ...inFile(`${STORE}/transaction/stale-snapshot.ts`, {
    'mongodb-missed-order-is-final': ['options)) !== null', 'options)) === undefined', ROUTERS, 'work that logs'],
  }),
  ...inFile(`${STORE}/schema/check.ts`, {
    'mongodb-sparse-index-suffices': [
      'present.sparse === true',
      'false',
      'test/adapters/stores/mongodb/atlas.release.test.ts',
      'the sparse indexes',
    ],
  }),
  ...inFile(`${STORE}/transaction/transaction.ts`, {
    'mongodb-verdict-without-majority': [
      "(await this.#own.commit()) === 'unresolved'",
      'false',
      MAJORITY,
      'a record is neither replayed nor the verdict',
    ],
  }),
  ...inFile(`${STORE}/connection/call-runner.ts`, {
    'mongodb-read-without-majority': [
      "readConcern: { level: 'majority' }",
      "readConcern: { level: 'local' }",
      MAJORITY,
      'a record is neither replayed nor the verdict',
    ],
    'mongodb-write-without-majority': ["w: 'majority'", 'w: 1', MAJORITY, 'a worker does not get a job'],
  }),
  ...inFile(`${STORE}/connection/start-commit-abort.ts`, {
    'mongodb-commit-without-majority': ["w: 'majority'", 'w: 1', MAJORITY, 'the intent of a call'],
    'mongodb-commit-not-sent-again': ['!mayPass ||', 'true ||', FAULTS, 'is cut before the server gets it'],
  }),
  ...inFile(`${STORE}/contention/contenders.ts`, {
    'mongodb-lock-only-in-process': [
      'locks.publish(locked)',
      'locks.publish([])',
      CONTENDED_ROUTES,
      'takes two products',
    ],
    'mongodb-passes-older-poll': [' || locks.arePromised(locked)', '', CONTENDED_ORDER, 'basket of another process'],
    'mongodb-retry-without-queue': [
      'if (this.#waits.isEnded) return false',
      'return false',
      CONTENDED_WORKS,
      'transactions wait in a queue',
    ],
  }),
  ...inFile(`${STORE}/contention/queue.ts`, {
    'mongodb-waits-anew': [
      'if (hasWaited) this.#addSenior',
      'if (false) this.#addSenior',
      CONTENDED_ORDER,
      'keeps its place',
    ],
    'mongodb-dropped-without-crowd': [
      'this.#waiters >= CROWD',
      'this.#waiters >= 0',
      CONTENDED_ROUTES,
      'dropped only in a crowd',
    ],
  }),
  ...inFile(`${STORE}/transaction/unhandled-rejection-filter.ts`, {
    'mongodb-filter-takes-all-errors': [' || !isTransactionError(thrown)', '', UNAWAITED, 'own errors stay unhandled'],
  }),
  ...inFile(`${STORE}/transaction/mongoose-user-session.ts`, {
    'mongodb-own-rollback-commits': [
      'rollBackSince(open.writes, handle)',
      'end()',
      MONGOOSE,
      'their rollback ends the whole',
    ],
  }),
  ...inFile(`${STORE}/transaction/mongoose-calls.ts`, {
    'mongodb-second-half-is-sent': [
      '!handle.isCommitted || isLateBranch(work)',
      'false',
      MONGOOSE,
      'the second half of an own transaction',
    ],
  }),
  ...inFile(`${STORE}/connection/heartbeat/end-dead-sessions.ts`, {
    'mongodb-kills-empty-list': ['killSessions.length > 0', 'dead.length > 0', SESSIONS, 'lists none'],
  }),
  ...inFile(`${STORE}/connection/heartbeat/documents.ts`, {
    'mongodb-limit-not-raised': [
      'Math.max(one.deadAfterMs, raisedMs)',
      'one.deadAfterMs',
      LIVING,
      'blocks its event loop',
    ],
  }),
  ...inFile(`${STORE}/connection/heartbeat/heartbeat.ts`, {
    'mongodb-killed-call-is-final': ['this.#lapses += 1', 'this.#lapses += 0', LIVING, 'stores no refusal'],
  }),
  ...inFile(`${STORE}/outbox/snapshot-calls.ts`, {
    'mongodb-relay-without-majority': ["level: 'snapshot'", "level: 'local'", MAJORITY, 'the relay does not read'],
  }),
  ...inFile(`${STORE}/job/update-expressions.ts`, {
    'mongodb-owner-without-fence': ["'job.fence': Number(fence),", '', JOB_CASES, 'token and fence are both compared'],
  }),
  ...inFile(`${STORE}/job/due.ts`, {
    'mongodb-last-claim-not-spared': ['options?.sparesLast === true', 'false', JOB_CASES, 'a claim that spares a job'],
  }),
  ...inFile(`${STORE}/job/steps.ts`, {
    'mongodb-step-without-fence': [
      "if (!(await this.#passFence(owner, stepId))) return 'fenced'",
      '',
      JOB_CASES,
      'a step that began in time and ends after its lease',
    ],
  }),
]
