/**
 * Advice: the next steps that a relay's warnings name on this store.
 *
 * @module
 */

import type { OutboxAdvice } from '../../../../contracts/store/outbox/outbox-store.ts'

export const ADVICE_ON_MONGO: OutboxAdvice = {
  foreign:
    'this database was restored or copied. If it replaces the original, run npx --no effectively-once adopt. If the original still publishes, run no relay here',
}
