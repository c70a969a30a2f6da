/**
 * Mutants that stop work for ever, or for longer than their test may take. They are reported as hanging, never as killed,
 * and do not fail the run. If a mutant causes a wrong result, give its test an assertion instead.
 */
export const HANGING: ReadonlySet<string> = new Set([
  // Work stays where it is.
  'bad-message-taken-for-a-bad-connection',
  'failed-look-waits-for-the-next-poll',
  'failed-shared-poll-hides-work',
  'late-answer-dropped',
  'listener-keeps-events-that-do-not-start',
  'low-water-mark-passes-held-rows',
  'relay-reads-on-from-the-last-seq',
  'worked-on-elsewhere-and-kept',
  // A call waits for a lock, a connection or the database.
  'outage-counted-as-lost-at-work',
  'postgres-js-write-to-a-closed-socket',
  'uncommitted-job-is-told',
  // A claim reads the same rows hundreds of times.
  'claim-reads-sleeping-rows',
])
