/** Mutants of `whenUnused` and `undo`: each would keep a payment, or refund one that was used. */
import { inFile, type Mutant } from './mutant.ts'

const TEST = 'test/domain/payment/refund-job.test.ts'

export const refundMutants: readonly Mutant[] = [
  ...inFile('src/domain/job/owner/unused-payments.ts', {
    'rejection-keeps-payment': [
      'const isTaken = id !== undefined &&',
      'const isTaken = true ||',
      TEST,
      'always rejects',
    ],
    'capture-refunded-twice': ['undone?.refunds ?? declared', 'declared', TEST, 'the kind that undoes its capture'],
  }),
  ...inFile('src/domain/job/owner/settle-refund.ts', {
    'look-counts-as-refund': ['if (hasRefunded)', 'if (true)', TEST, 'looks once'],
    'caught-refusal-settles': ['last !== undefined && hasFailed(last)', 'false', TEST, 'catches a refusal'],
    'small-refund-settles': ['!isTooLittle(own, paid)', 'true', TEST, 'refunds too little'],
  }),
  ...inFile('src/domain/payment/refund-claim.ts', {
    'second-kind-credits-again': ['first.kind !== kind &&', 'false &&', TEST, 'two kinds make one credit refund'],
    'second-undo-refunds-again': ['paying.kind !== kind', 'false', TEST, 'are two refunds'],
  }),
  ...inFile('src/domain/payment/direction.ts', {
    'refund-undoes-a-transfer': ["undone === 'out'", 'false', TEST, 'a refund undoes no transfer'],
  }),
  ...inFile('src/domain/payment/other-refunds.ts', {
    'other-refund-allowed': [
      "if (movement.direction !== 'refund' && !hasOtherUndo) return",
      'return',
      TEST,
      'before the payment is read',
    ],
  }),
  ...inFile('src/domain/job/wait/deliver.ts', {
    'second-payment-kept': [" && answer !== 'other'", '', TEST, 'work A B work B'],
  }),
  ...inFile('src/domain/act/signal.ts', {
    'time-out-counts-as-unused': ["job.state === 'rejected' || isSurelyRejecting(job)", 'true', TEST, 'rejects later'],
  }),
  ...inFile('src/domain/job/owner/uncompensated-steps.ts', {
    'refund-start-undoes-a-write': ['spare.delete(start)', 'void start', TEST, 'the start of a refund does not count'],
  }),
  ...inFile('src/domain/job/owner/provider-refusal.ts', {
    'redrive-after-refund': [' || settings.refunds !== undefined', '', TEST, 'a refused job does not run again'],
  }),
]
