/**
 * Advice: the next steps that a relay's warnings name on this store.
 *
 * @module
 */

import type { OutboxAdvice } from '../../../../contracts/store/outbox/outbox-store.ts'

export const ADVICE_ON_POSTGRES: OutboxAdvice = {
  foreign:
    'this database is a copy of another one. Jobs, schedules and listeners wait too. If it is an older backup, follow docs/operate/restore.md. If it replaces the original with every commit, run npx --no effectively-once adopt. If the original still runs, run reset-copy instead',
}
