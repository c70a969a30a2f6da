/**
 * Functions that only 0.6.0 calls, as `name/number of arguments`. The released migrations make them, and they have no source file.
 * The first release after 0.7.0 drops them in a migration, and takes them off this list.
 */
// biome-ignore format: one function to a line
export const RETIRED: readonly string[] = [
  'effect_account/3',
  'effect_list/7',
  'effect_withhold/6',
  'inbox_claim_due/8',
  'inbox_claim_next/11',
  'job_cancel/11',
  'job_complete/9',
  'job_end/7',
  'job_keep_line/4',
  'job_listed_answer/3',
  'job_outdate/8',
  'job_payment_answer/4',
  'job_redrive/3',
  'job_rerun/6',
  'job_resolve/11',
  'job_signal/9',
  'job_write_steps/18',
  'repair_redrive/3',
  'repair_resolve/11',
  'undo_act/5',
  'undo_operation/2',
  // Only 0.7.0 calls these. They keep their sources: one refuses a named database, and the other takes a report.
  'sees_operations/0',
  'server_doubt_starts/4',
]
