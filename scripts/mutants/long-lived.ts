/** Mutants of loops and deploys: each would repeat a step, skip a refund, or change a handler's decision. */
import { inFile, type Mutant } from './mutant.ts'

const TEST = 'test/domain/job/long-lived.test.ts'

export const longLivedMutants: readonly Mutant[] = [
  ...inFile('src/domain/job/step/history.ts', {
    'transaction-dropped': [
      "step.type !== 'memo' || step.resultVersion !== OUTCOME_VERSION",
      'false',
      TEST,
      'a dropped transaction',
    ],
    'first-use-takes-stored-step': ['former.position > this.#roundAt', 'false', TEST, 'a new first use of a name'],
  }),
  ...inFile('src/domain/job/step/run-steps.ts', {
    'key-used-in-two-rounds': ['refuseSameKey(run, given, settings.key)', 'void 0', TEST, 'with the same own key'],
  }),
  ...inFile('src/domain/job/step/waits.ts', {
    'open-signal-closed': ['leftMs <= 0 && length.keepOpen !== true', 'leftMs <= 0', TEST, 'days of reminders'],
    'signal-taken-by-earlier-round': ['own?.resultVersion === ROUND_VERSION', 'false', TEST, 'days of reminders'],
    'value-taken-twice': ['this.#closed.has(wait.name)', 'false', TEST, 'a wait after a value'],
  }),
  ...inFile('src/domain/effect/changed-request.ts', {
    'changed-payment-passes': [' && !isPaymentProfile(profile)', '', TEST, 'a changed call to a payment provider'],
  }),
  ...inFile('src/domain/job/owner/restore-run.ts', {
    'listed-handler-goes-on': [
      'finishes || handlerCountOf(attempt) > 1 ||',
      'finishes ||',
      TEST,
      'a renamed charge without',
    ],
  }),
  ...inFile('src/domain/job/owner/run-handler.ts', {
    'caught-refusal-rejects': ['handlerCountOf(this.#attempt) === 1', 'true', TEST, 'only the second handler catches'],
  }),
]
