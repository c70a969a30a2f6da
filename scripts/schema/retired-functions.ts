/**
 * Functions that only 0.7.0 calls, as `name/number of arguments`. They keep their sources: one refuses a named database, and the other
 * takes a report. The first release after 0.8.0 drops them in a migration, and takes them off this list.
 */
export const RETIRED: readonly string[] = ['sees_operations/0', 'server_doubt_starts/4']
