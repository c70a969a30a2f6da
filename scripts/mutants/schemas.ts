/** Mutants of the option `schema`. */
import { inFile, type Mutant } from './mutant.ts'

const SCHEMA = 'test/domain/job/schema.test.ts'

export const schemaMutants: readonly Mutant[] = inFile('src/domain/job/checked-payload.ts', {
  'default-changes-in-replay': [
    'first?.value, result.value',
    'undefined, result.value',
    SCHEMA,
    'a default keeps its first value',
  ],
  'slow-check-is-overtaken': ['earlier && bounded(earlier, TURN_MS_MAX)', 'undefined', SCHEMA, 'is not overtaken'],
})
