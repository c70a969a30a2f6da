/**
 * Advice: the next steps that a relay's warnings name on this store.
 *
 * @module
 */

import type { OutboxAdvice } from '../../../../contracts/store/outbox/outbox-store.ts'

export const ADVICE_ON_COSMOS: OutboxAdvice = {
  foreign:
    'its container was restored, copied or created again. If it replaces the original, call once.admin.adopt. If the original still publishes, run no relay here',
  lacksCommand: true,
}
