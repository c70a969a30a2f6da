/** Mutants of the option `schema`. */
import { inFile, type Mutant } from './mutant.ts'

const SCHEMA = 'test/domain/job/schema.test.ts'

export const schemaMutants: readonly Mutant[] = inFile('src/domain/job/payload/checked-payload.ts', {
  'default-changes-in-replay': [
    'issues) return withFirstDefaults(payload, first?.value,',
    'issues) return withFirstDefaults(payload, undefined,',
    SCHEMA,
    'a default keeps its first value',
  ],
  'slow-check-is-overtaken': ['earlier && bounded(earlier, TURN_MS_MAX)', 'undefined', SCHEMA, 'is not overtaken'],
})
