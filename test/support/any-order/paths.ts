/** The paths that only a rush reaches often. The test fails if its cases miss one. */
export const PATHS = [
  'a job is prefetched',
  'a job is given back',
  'the claim of a begun job is counted',
  'a job that was prefetched is taken over',
  'an event is prefetched',
  'an event is given back',
  'a listener handles several events in one batch',
  'startMany commits by itself',
  'startMany joins a transaction',
  'startMany is repeated after a failure',
  'a cancel ends a job at once',
  'a cancel leaves the compensation to a worker',
  'a cancel comes too late',
  'a cancel meets a job that is prefetched',
  'a rejected job is compensated',
  'a cancelled job is compensated',
  'a compensation starts again',
  'a kind runs as many jobs as it may',
] as const

export type Path = (typeof PATHS)[number]
