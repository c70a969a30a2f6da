/** Mutants of the rules for providers' exports. */
import { inFile, type Mutant } from './mutant.ts'

const LAYOUTS = 'test/tools/statement/layouts.heavy.test.ts'

export const exportMutants: readonly Mutant[] = [
  ...inFile('tools/statement/read.ts', {
    'unknown-row-counts-as-absent': ["unknown !== '' || ", '', LAYOUTS, 'a value of unknown meaning'],
  }),
  ...inFile('tools/statement/payments.ts', {
    'repeated-row-counts-as-part': [' && !parts.includes(part)', '', LAYOUTS, 'a repeated row'],
  }),
]
