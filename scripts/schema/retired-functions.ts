/**
 * Functions that only 0.7.0 calls, as `name/number of arguments`. Those that no migration makes keep their sources.
 * The first release after 0.8.0 drops them in a migration, and takes them off this list.
 */
export const RETIRED: readonly string[] = [
  'job_keep_options/5',
  'job_turns/9',
  'sees_operations/0',
  'server_doubt_starts/4',
]
