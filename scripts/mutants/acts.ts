/** Mutants of the rule that an act keeps what it finds. */
import { inFile, type Mutant } from './mutant.ts'

const ACTS = 'test/admin/evidence/evidence.test.ts'

export const actMutants: readonly Mutant[] = [
  ...inFile('src/admin/repair/retention-after-repair.ts', {
    'act-forgets-retention': ['retentionMs ?? []', 'RETENTION_DEFAULT_MS', ACTS, 'who lacks the kind'],
  }),
  ...inFile('src/admin/scope-filter.ts', {
    'scope-takes-longer-names': ['slice(0, -1)', 'slice(0, -2)', 'test/admin/search/jobs.test.ts', 'whole first parts'],
  }),
  ...inFile('src/admin/repair/undo.ts', {
    'undo-ignores-version': ['unlessChanged(acting.store, id, by, undoBy)', 'undoBy(by)', ACTS, 'a stale undo'],
  }),
  ...inFile('src/admin/evidence/resolve-after-checks.ts', {
    'not-applied-over-a-done-call': ['needsName && subject.steps.length > 0', 'needsName', ACTS, 'over a done call'],
  }),
]
