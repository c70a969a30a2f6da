/** Mutants of the ways in which many jobs start. */
import { inFile, type Mutant } from './mutant.ts'

const MANY = 'test/domain/job/start-many.test.ts'
const LISTED = 'test/domain/schedule/listed-ticks.test.ts'

export const startMutants: readonly Mutant[] = [
  ...inFile('src/domain/job/start/start-many.ts', {
    'start-many-outlives-its-work': [
      'if (this.#work !== undefined) {',
      'if (this.#work?.open === true) {',
      MANY,
      'a call that outlives its failed work stores no job by itself',
    ],
    'start-many-hides-a-failure': [
      'if (this.#failure !== undefined) throw this.#failure.error',
      '',
      MANY,
      'the error names the first job that fails',
    ],
    'start-many-ignores-sizes': [
      'this.#chars >= CHARS_MAX',
      'this.#chars < 0',
      MANY,
      'large jobs are read no further ahead',
    ],
  }),
  ...inFile('src/domain/schedule/scheduler.ts', {
    'schedule-starts-before-its-ticks': [
      'isAvailable || resolve()',
      'resolve()',
      'test/domain/schedule/start.test.ts',
      'start waits for more ticks than one transaction takes',
    ],
  }),
  ...inFile('src/domain/schedule/defined-schedule.ts', {
    'missed-ticks-are-not-listed': [
      "!isStated && typeof options.payload === 'function'",
      'false',
      LISTED,
      'listed once, and each starts once',
    ],
  }),
  ...inFile('src/domain/schedule/listed-ticks.ts', {
    'missed-ranges-merge-over-started-ticks': [
      'sumOf(all.slice(0, 2))',
      '{ ...sumOf(all.slice(0, 2)), times }',
      LISTED,
      'no tick that had a job starts again',
    ],
  }),
  ...inFile('src/domain/schedule/database-access-limit.ts', {
    'schedules-swamp-the-store': [
      'this.#turns < TURNS_MAX',
      'this.#turns >= 0',
      'test/domain/schedule/database-access-limit.heavy.test.ts',
      'start and tick in turns',
    ],
  }),
]
