/** The short jobs of a rush: one step, and its compensation. A seal is a stamp whose kind has a `concurrency`. */
import type { WorkableKind } from '../../../src/domain/job/worker/options.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { isOnceError, type LiveOnce, type LiveOp, rejected } from '../../../src/index.ts'
import type { MemoryTx } from '../../../tools/memory/store/index.ts'
import type { Case, Planned, Stamp } from './case.ts'
import type { History } from './history.ts'
import type { Life } from './network.ts'

type Behave = (subject: string, planned: Planned) => Promise<void>

export const RETRY_MS = 100
const SCOPE = 'stamps'
const BACKOFF = { minMs: 20, maxMs: 200 }
const ANSWERS = {
  cancelled: 'a cancel ends a job at once',
  cancelling: 'a cancel leaves the compensation to a worker',
  decided: 'a cancel comes too late',
} as const

export class Stamps {
  readonly #history: History
  readonly #life: Life
  readonly #behave: Behave
  readonly #sealsMax: number
  readonly #stamp
  readonly #seal
  /** The signals of the seals whose handler runs. An aborted handler has lost its slot. */
  readonly #sealing = new Set<AbortSignal>()

  constructor(once: LiveOnce<MemoryTx>, { jobs }: Case, history: History, life: Life, behave: Behave) {
    this.#history = history
    this.#life = life
    this.#behave = behave
    this.#sealsMax = jobs?.kindConcurrency ?? 1
    const options = { leaseMs: jobs?.leaseMs, claimsMax: jobs?.claimsMax, backoff: BACKOFF }
    this.#stamp = once.define('stamp', { ...options, handler: (op, stamp: Stamp) => this.#handle(op, stamp) })
    this.#seal = once.define('seal', {
      ...options,
      concurrency: this.#sealsMax,
      handler: (op, stamp: Stamp) => this.#handleSeal(op, stamp),
    })
  }

  get kinds(): readonly WorkableKind<MemoryTx>[] {
    return [this.#stamp, this.#seal]
  }

  /** Each attempt of the transaction has other payloads, so a job that survives a rollback makes the next attempt fail. */
  async startJoined(key: string, stamps: readonly Stamp[]): Promise<void> {
    const attempt = this.#history.next()
    await this.#startMany(
      key,
      stamps.map((stamp) => ({ ...stamp, attempt })),
    )
    this.#history.reach('startMany joins a transaction')
  }

  async startAlone(key: string, stamps: readonly Stamp[]): Promise<void> {
    const exists = await this.#repeated(() => this.#startMany(key, stamps))
    this.#history.reach(exists > 0 ? 'startMany is repeated after a failure' : 'startMany commits by itself')
  }

  /** The stamps are stored. Cancels those that the plan names. */
  async follow(key: string, stamps: readonly Stamp[]): Promise<void> {
    const following = stamps.map(async (stamp, index) => {
      const job = `${key}-${index}`
      this.#history.stamps.set(job, { ...stamp, id: identify(SCOPE, job).id })
      if (stamp.cancelsAfterMs === undefined) return
      await this.#life.network.clock.sleep(stamp.cancelsAfterMs)
      const answer = await this.#repeated(() => this.#kindOf(stamp).cancel({ scope: SCOPE, key: job }))
      this.#history.stampCancels.set(job, answer)
      if (answer !== 'busy' && answer !== 'notFound') this.#history.reach(ANSWERS[answer])
    })
    await Promise.all(following)
  }

  /** @returns how many of the jobs were there already. */
  async #startMany(key: string, stamps: readonly Stamp[]): Promise<number> {
    // The delays make them due in their order.
    const all = stamps.map((payload, index) => ({ scope: SCOPE, key: `${key}-${index}`, payload, delayMs: index }))
    let existing = 0
    for (const kind of [this.#stamp, this.#seal]) {
      const jobs = all.filter(({ payload }) => this.#kindOf(payload) === kind)
      const { started, exists } = await kind.startMany(jobs)
      if (started + exists !== jobs.length) throw new Error(`startMany counts ${started + exists} of ${jobs.length}`)
      existing += exists
    }
    return existing
  }

  #kindOf({ isSeal }: Stamp) {
    return isSeal ? this.#seal : this.#stamp
  }

  async #repeated<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call()
      } catch (error) {
        if (!isOnceError(error) || !error.retryable) throw error
        await this.#life.network.clock.sleep(RETRY_MS)
      }
    }
  }

  async #handleSeal(op: LiveOp<MemoryTx>, stamp: Stamp) {
    const { signal } = op
    this.#sealing.add(signal)
    const running = [...this.#sealing].filter(({ aborted }) => !aborted).length
    if (running === this.#sealsMax) this.#history.reach('a kind runs as many jobs as it may')
    if (running > this.#sealsMax) this.#history.crowded.push(`${running} seals in ${this.#life.name}`)
    try {
      return await this.#handle(op, stamp)
    } finally {
      this.#sealing.delete(signal)
    }
  }

  async #handle(op: LiveOp<MemoryTx>, stamp: Stamp) {
    const history = this.#history
    const job = op.key
    if (!this.#life.isDead) history.started(op.id, op.attempt, op.fence)
    this.#life.network.note(`${this.#life.name} starts ${job}, attempt ${op.attempt}`)
    const step = (name: string, planned: Planned) =>
      op.transaction(name, async ({ tx }) => {
        history.write(tx, { kind: 'stamp', job, step: name })
        await this.#behave(`${job} ${name}`, planned)
      })
    await step('stamp', stamp)
    op.onRejected('unstamp', async () => {
      if (history.compensations.has(job)) history.reach('a compensation starts again')
      history.compensations.add(job)
      await step('unstamp', stamp)
      history.reach(stamp.rejects ? 'a rejected job is compensated' : 'a cancelled job is compensated')
    })
    // A cancel needs a job that has stored a step and goes on.
    if (stamp.lingersMs !== undefined && op.fence === 1n) await this.#life.network.clock.sleep(stamp.lingersMs)
    return stamp.rejects && rejected('refused')
  }
}
