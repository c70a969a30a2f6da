/** Mutants of repairs: undo never replaces an outcome that a caller may have got, and futile acts are refused. */
import { inFile, type Mutant } from './mutant.ts'

const ACTS = 'test/admin/acts.test.ts'
const RACES = 'test/admin/undo-races.test.ts'
const UNTIL_READ = 'I1, I16: a resolved operation can be undone until a caller gets its outcome'

export const repairMutants: readonly Mutant[] = [
  ...inFile('src/domain/act/undo.ts', {
    'undo-after-read': ['hasOutcome(job) && !job.isProvisional', 'false', ACTS, `postgres ${UNTIL_READ}`],
    'undo-under-owner': [
      ' || former.wasHeld',
      '',
      ACTS,
      'postgres I16: a proof that reached a working owner cannot be undone',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/job/changes.functions.sql', {
    'undo-without-lock': [' order by id for no key update', '', RACES, 'I1: an undo during a read leaves the outcome'],
  }),
  ...inFile('src/domain/act/resolve.ts', {
    'resolve-despite-open-call': [
      '!act.despiteCalls &&',
      'false &&',
      ACTS,
      'postgres I11: acts that would achieve nothing are refused',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/operation/operation.sql', {
    'undo-overwritten-by-reader': [
      " and state = 'parked' and not_applied is not null",
      '',
      RACES,
      'I1: a caller that reads during an undo does not get the outcome',
    ],
  }),
  ...inFile('src/domain/act/proof.ts', {
    'undo-restores-refuted-denial': [
      'if (isUndoable(facts, act))',
      'if (true)',
      ACTS,
      'postgres I11: undo never brings back a denial that a webhook has refuted',
    ],
  }),
]
