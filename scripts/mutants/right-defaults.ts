/** Mutants of the rules that keep an ordinary handler right: results, rethrown failures, sent requests, names and limits. */
import { inFile, type Mutant } from './mutant.ts'

const JOBS = 'test/domain/job/defaults/defaults.test.ts'
const REQUESTS = 'test/domain/effect/sent-requests.test.ts'
const NAMES = 'test/released/database-name.heavy.test.ts'

export const rightDefaultMutants: readonly Mutant[] = [
  ...inFile('src/domain/job/owner/attempt-end.ts', {
    'success-stored-without-result': ["isLost && ending.state === 'succeeded'", 'false', JOBS, 'a larger result parks'],
  }),
  ...inFile('src/domain/job/step/failure-rows.ts', {
    'step-runs-after-compensation': [
      'return row.result !== FORGOTTEN.awaitsRedrive',
      'return true',
      JOBS,
      'the write that parks',
    ],
  }),
  ...inFile('src/domain/job/owner/uncompensated-steps.ts', {
    'released-hold-paid-out': [
      'works.every((name) => ofSteps.has(name))',
      'true',
      JOBS,
      'compensation before the first step',
    ],
  }),
  ...inFile('src/domain/job/step/early-compensation.ts', {
    'early-compensation-guessed': [
      'isUndeclared && !run.history.hasStoredSteps',
      'false',
      JOBS,
      'fails its job without parking',
    ],
  }),
  ...inFile('src/domain/effect/key-use.ts', {
    'unsent-key-trusted': [
      'this.#isRead && !this.#isLacking',
      'this.#isRead',
      REQUESTS,
      'without the key that it has read',
    ],
  }),
  ...inFile('src/domain/effect/call-end.ts', {
    'plain-success-repeated': [
      'isSyntaxError(error) && this.#requests.endsWithPlainSuccess',
      'false',
      REQUESTS,
      'has happened',
    ],
    'unanswered-attempt-is-free': ['if (call.isUnanswered === true) return true', '', REQUESTS, 'counted as billed'],
  }),
  ...inFile('src/domain/effect/derived-key.ts', {
    'databases-share-provider-keys': [
      'port.held.databaseName + port.operationId',
      'port.operationId',
      NAMES,
      'two new',
    ],
  }),
  ...inFile('src/domain/job/step/event-ids.ts', {
    'databases-share-event-ids': [
      'databaseName + nameOfStep(claimed, step)',
      'nameOfStep(claimed, step)',
      NAMES,
      'two new',
    ],
  }),
]
