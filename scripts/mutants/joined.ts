/** Mutants of the calls that join a guarded transaction, and of loops that leave it. */
import { inFile, type Mutant } from './mutant.ts'

const JOINED = 'test/domain/transaction/joined-calls.test.ts'

export const joinedMutants: readonly Mutant[] = [
  ...inFile('src/domain/transaction/run-transaction.ts', {
    'postponed-start-is-lost': [
      'joined.postponed.length === 0',
      'joined.postponed.length >= 0',
      'test/domain/transaction/postponed.heavy.test.ts',
      'a postponed start answers as any other',
    ],
  }),
  ...inFile('src/domain/job/define/define-kind.ts', {
    'start-commits-by-itself': [
      'if (!work.open) return startOutside',
      'if (work !== null) return startOutside',
      JOINED,
      'the job of a failed attempt of once.transaction does not exist',
    ],
  }),
  ...inFile('src/domain/transaction/late-branches.ts', {
    'late-branch-writes': [
      'if (moment < to) undone.add(moment)',
      'if (moment < 0) undone.add(moment)',
      'test/domain/transaction/inner-transaction.test.ts',
      'refuses the rows and jobs of its branches also after the commit of the work',
    ],
  }),
  ...inFile('src/domain/transaction/current-work.ts', {
    'job-after-a-rollback-commits': [
      '  if (isRolledBack(work)) throw lateWrite(work, name)',
      '',
      JOINED,
      'after a 422, a work leaves no job, signal, cancel or event',
    ],
    'work-ends-before-its-start': [
      'own.joined?.isBusy === true',
      'own.joined === null',
      JOINED,
      'a start that is not awaited commits or rolls back with the work',
    ],
  }),
  ...inFile('src/shared/detach-async-context.ts', {
    'loop-keeps-the-request': [
      'within(empty, () => untraced(call))',
      'untraced(call)',
      'test/domain/transaction/background.test.ts',
      'a worker that a failed request has started has no context of it',
    ],
  }),
  ...inFile('src/adapters/stores/postgres/guarded/client-for-nested-calls.ts', {
    'start-takes-no-turn': [
      '? poolFor(plain, plain) : tx',
      '? tx : tx',
      JOINED,
      'failing queries at the same time undo no job',
    ],
  }),
]
