/** Mutants of waits and signals. */
import { inFile, type Mutant } from './mutant.ts'

const WAIT = 'test/domain/job/wait/wait.test.ts'

export const waitMutants: readonly Mutant[] = [
  ...inFile('src/domain/stored/step-rows.ts', {
    'unread-signal-forgotten': ["verdict: 'signal'", "verdict: 'settled'", WAIT, 'lists an early signal'],
  }),
  ...inFile('src/domain/act/signal.ts', {
    'signal-beats-earlier-cancel': ['? isSurelyCancelled(job)', '? false', WAIT, 'beats a later signal'],
    'late-signal-taken-by-compensation': ['late.includes(name)', 'false', WAIT, 'stays ended'],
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
