/** Mutants of repairs: undo never replaces an outcome that a caller may have got, and futile acts are refused. */
import { inFile, type Mutant } from './mutant.ts'

const ACTS = 'test/admin/acts.test.ts'
const RACES = 'test/admin/undo-races.test.ts'
const UNTIL_READ = 'I1, I16: a resolved operation can be undone until a caller gets its outcome'

export const repairMutants: readonly Mutant[] = [
  ...inFile('src/adapters/stores/postgres/admin/repair/undo.functions.sql', {
    'undo-after-read': [
      "elsif v_job.state in ('succeeded', 'rejected') then",
      'elsif false then',
      ACTS,
      `postgres ${UNTIL_READ}`,
    ],
    'undo-without-lock': [
      'v_former.id and expires_at > pg_catalog.clock_timestamp() for no key update',
      'v_former.id',
      RACES,
      'I1: an undo during a read leaves the outcome',
    ],
    'undo-under-owner': [
      " or (p_undo.former ->> 'held')::boolean",
      '',
      ACTS,
      'postgres I16: a proof that reached a working owner cannot be undone',
    ],
  }),
  ...inFile('sql/postgres/0016_undo.sql', {
    'undo-earlier-release-redrives': [
      "new.event in ('resolved', 'redriven')",
      'false',
      RACES,
      'I1: an earlier release sees a provisional outcome as parked',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/admin/repair/repair.functions.sql', {
    'resolve-despite-open-call': [
      'elsif not p_despite_calls and',
      'elsif false and',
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
  ...inFile('src/adapters/stores/postgres/job/resolution.sql', {
    'undo-restores-refuted-denial': [
      'where :isUndoable::boolean',
      'where :isUndoable::boolean is not null',
      ACTS,
      'postgres I11: undo never brings back a denial that a webhook has refuted',
    ],
  }),
]
