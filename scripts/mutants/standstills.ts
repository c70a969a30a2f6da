/** Mutants of the rule that healthy rows hide no problem. */
import { inFile, type Mutant } from './mutant.ts'

const HEALTHY = 'test/domain/standstill/healthy-rows.test.ts'

export const standstillMutants: readonly Mutant[] = inFile(
  'src/adapters/stores/postgres/admin/inspection/inspector.sql',
  {
    'delayed-jobs-use-the-bound': [' and (failures > 0 or claims > 2)', '', HEALTHY, 'delayed jobs and harmless'],
    'delayed-jobs-hide-a-running-one': ['fence > 0 and failures = 0', 'true', HEALTHY, 'delayed jobs and harmless'],
  },
)
