/**
 * Options of `once.admin.erase`.
 *
 * @module
 */

import type { Act } from '../../contracts/store/admin-act.ts'
import { AS_GIVEN, boolean, integer, OptionTable, SIGNAL } from '../../shared/option-table.ts'

export interface EraseOptions extends Act {
  /** Only reports what would be erased and left. Default false. */
  readonly dryRun?: boolean | undefined
  /** Rows to look at in one transaction. Default 1_000; 1 to 4_000. */
  readonly batchRows?: number | undefined
  /** Stops after the running batch. The report counts the rows erased until then. */
  readonly signal?: AbortSignal | undefined
}

export const ERASE_OPTIONS: OptionTable<EraseOptions, 'signal'> = /* @__PURE__ */ new OptionTable(() => ({
  actor: AS_GIVEN,
  reason: AS_GIVEN,
  dryRun: boolean(false),
  batchRows: integer(1, 4_000, 1_000),
  signal: SIGNAL,
}))
