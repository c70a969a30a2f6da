/** Mutants of late repeats: a kept key or message does not run before its redrive. */
import { inFile, type Mutant } from './mutant.ts'

export const lateMutants: readonly Mutant[] = [
  ...inFile('src/domain/operation/expired/permit.ts', {
    'permit-without-redrive': [
      "state === 'processing' && reason === EXPIRED && kind === null",
      "state === 'processing' && kind === null",
      'test/domain/retention/expired-keys.heavy.test.ts',
      'memory transaction R39: a kept key is parked as expired',
    ],
  }),
  ...inFile('src/domain/inbox/dispatch/batch.ts', {
    'expired-message-in-batch': [
      'if (batch.some(isHeld)) {',
      'if (false) {',
      'test/domain/retention/expired-messages.heavy.test.ts',
      'memory R39: in batches, an old message is kept as expired',
    ],
  }),
]
