/**
 * Start list: starts jobs in the work's transaction, in their order, with one statement for consecutive new ones.
 *
 * That statement stops at the first job that is not new, which is then started alone. So an error leaves every job before it, and
 * none after it.
 *
 * @module
 */

import { OnceError } from '../../../shared/errors.ts'
import { nextTurn } from '../../../shared/fake-timer-safe-waits.ts'
import { joinedOf, type WorkInTransaction } from '../../transaction/current-work.ts'
import type { StartOptions } from './options.ts'
import { isClosedByOperator, type Start, type Started, storeNew } from './start.ts'

export const LISTED_JOBS_MAX = 250
/** Characters of the payloads of one statement. One more job may exceed it. */
const CHARS_MAX = 1_000_000

/** The two halves of `start` in a transaction, for lists of jobs. */
export interface StartHalves<Tx, Given> {
  readonly prepared: (job: Given, options: StartOptions) => Promise<Start<Tx>>
  /** @param number - As in `Joined.run`. */
  readonly join: (start: Start<Tx> | Promise<Start<Tx>>, work: WorkInTransaction, number?: number) => Promise<Started>
}

export interface ListStarter<Tx, Job> {
  readonly prepared: (job: Job) => Promise<Start<Tx>>
  readonly join: StartHalves<Tx, Job>['join']
  /** A job that an operator has ended or erased counts as `exists`. */
  readonly answered: (answer: Started, index: number) => void
  readonly errorAt?: (error: unknown, index: number) => unknown
}

export async function startList<Tx, Job>(
  starter: ListStarter<Tx, Job>,
  jobs: Iterable<Job>,
  work: WorkInTransaction,
): Promise<void> {
  const list = new StartList(starter, work)
  try {
    for (const job of jobs) await list.add(job)
  } finally {
    await list.flush()
  }
}

class StartList<Tx, Job> {
  readonly #starter: ListStarter<Tx, Job>
  readonly #work: WorkInTransaction
  readonly #number: number
  readonly #gathered: Start<Tx>[] = []
  #chars = 0
  #answered = 0
  /** Jobs in the next statement. It shrinks among existing jobs, so that a repeated list is not sent again and again. */
  #size = LISTED_JOBS_MAX

  constructor(starter: ListStarter<Tx, Job>, work: WorkInTransaction) {
    this.#starter = starter
    this.#work = work
    this.#number = ++joinedOf(work).calls
  }

  async add(job: Job): Promise<void> {
    const start = await this.#starter.prepared(job).catch(this.#fail)
    this.#chars += start.wanted.payload?.length ?? 0
    if (this.#gathered.push(start) < LISTED_JOBS_MAX && this.#chars < CHARS_MAX) return
    await this.flush()
    // A store in this process answers without the event loop, which must still renew leases.
    await nextTurn()
  }

  async flush(): Promise<void> {
    const rest = this.#gathered.splice(0)
    this.#chars = 0
    while (rest.length > 0) {
      if (!this.#work.open) throw new OnceError('NOT_A_TRANSACTION', 'The transaction ended before startMany did')
      const tried = rest.slice(0, this.#size)
      const store = (turn: Promise<unknown>) => turn.then(() => storeNew(tried, this.#work))
      const count = await joinedOf(this.#work).run(store, undefined, this.#number)
      for (const start of rest.splice(0, count)) await this.#join(start, true)
      const other = count > 0 && count === tried.length ? undefined : rest.shift()
      const isNew = other !== undefined && (await this.#join(other, false)) === 'started'
      this.#size = other === undefined ? Math.min(LISTED_JOBS_MAX, 2 * this.#size) : count + Number(isNew)
    }
  }

  async #join(start: Start<Tx>, isStored: boolean): Promise<Started> {
    const answer = await this.#starter
      .join({ ...start, isStored }, this.#work, this.#number)
      .catch((error: unknown) => (isClosedByOperator(error) ? ('exists' as const) : this.#fail(error)))
    this.#starter.answered(answer, this.#answered++)
    return answer
  }

  readonly #fail = (error: unknown): never => {
    throw this.#starter.errorAt?.(error, this.#answered + this.#gathered.length) ?? error
  }
}
