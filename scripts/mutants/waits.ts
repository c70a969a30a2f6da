/** Mutants of waits and signals. */
import { inFile, type Mutant } from './mutant.ts'

const WAIT = 'test/domain/job/wait/wait.test.ts'

export const waitMutants: readonly Mutant[] = [
  ...inFile('src/contracts/store/rules/signal-answer.ts', {
    'unread-signal-forgotten': ["verdict: 'signal'", "verdict: 'settled'", WAIT, 'lists an early signal'],
    'signal-beats-earlier-cancel': ['job.version < 0', 'false', WAIT, 'beats a later signal'],
    'late-signal-taken-by-compensation': ['lateSignals.includes(name)', 'false', WAIT, 'stays ended'],
  }),
  ...inFile('src/domain/job/wait/send-signal.ts', {
    'late-payment-is-kept': [
      "return 'timedOut'",
      "return 'repeated'",
      'test/domain/books-balance.heavy.test.ts',
      'in memory',
    ],
  }),
]
