/** Mutants of waits and signals. */
import { inFile, type Mutant } from './mutant.ts'

const WAIT = 'test/domain/job/wait/wait.test.ts'
const MESSAGES = 'test/domain/job/messages/messages.test.ts'

export const waitMutants: readonly Mutant[] = [
  ...inFile('src/domain/stored/step-rows.ts', {
    'unread-signal-forgotten': ["verdict: 'signal'", "verdict: 'settled'", WAIT, 'lists an early signal'],
  }),
  ...inFile('src/domain/act/signal.ts', {
    'signal-beats-earlier-cancel': ['? isSurelyCancelled(job)', '? false', WAIT, 'beats a later signal'],
    'late-signal-taken-by-compensation': ['late.includes(name)', 'false', WAIT, 'stays ended'],
  }),
  ...inFile('src/domain/job/step/receive.ts', {
    'time-out-closes-the-messages': ['keepOpen: true', 'keepOpen: false', MESSAGES, 'arrive in order'],
    'time-out-skips-a-message': ['!end.timedOut', 'true', MESSAGES, 'arrive in order'],
  }),
  ...inFile('src/domain/job/wait/send-signal.ts', {
    'message-sent-twice': [
      'decodeSignal(text).messageId === sending.messageId',
      'false',
      MESSAGES,
      'a repeat of an id',
    ],
    'late-payment-is-kept': [": 'timedOut'", ": 'repeated'", 'test/domain/books-balance.heavy.test.ts', 'in memory'],
  }),
]
