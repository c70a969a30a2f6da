/**
 * Any order of claims and their ends on PostgreSQL, the only store in which rows sleep behind an earlier row of their key. The
 * calls run one after the other, so a seed always takes the same course. An answer that is never used stands for a crash.
 */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { ClaimedWaiting, InboxStore } from '../../../src/contracts/store/inbox/inbox-store.ts'
import { deliveryOf, markOf, OPTIONS, waitingOf } from '../../../tools/conformance/store/inbox-setup.ts'
import { seededRandom } from '../seeded-random.ts'

export const SLEEP_PATHS = [
  'a row sleeps behind a failing one',
  'a row that has slept is applied',
  'a sleeping row is prefetched',
  'a row is given back',
] as const

interface Row {
  readonly key: string
  /** The attempts that count. */
  attempts: number
  /** The newest claim, until it is settled. */
  held?: ClaimedWaiting | undefined
  hasFailed?: true
  hasSlept?: true
}

const TABLE = 'effectively_once.inbox_waiting'
const STEPS = 50
const HOUR_MS = 3_600_000

export class SleepingRows {
  readonly trace: string[] = []
  readonly #pool: pg.Pool
  readonly #inbox: InboxStore<pg.PoolClient>
  readonly #random: () => number
  readonly #reach: (path: (typeof SLEEP_PATHS)[number]) => void
  readonly #consumer = randomUUID()
  /** The rows that have not ended, by their message id, in the order of their arrival. */
  readonly #rows = new Map<string, Row>()
  /** Claims that are not settled. Each list runs in one transaction. */
  readonly #open: (readonly ClaimedWaiting[])[] = []
  #asleep: readonly string[] = []
  #stored = 0

  constructor(pool: pg.Pool, seed: number, reach: (path: (typeof SLEEP_PATHS)[number]) => void) {
    this.#pool = pool
    this.#inbox = postgres(pool).inbox
    this.#random = seededRandom(seed)
    this.#reach = reach
  }

  async play(): Promise<void> {
    for (let step = 0; step < STEPS; step++) {
      const act = this.#oneOf('store', 'store', 'claim', 'claim', 'claim', 'settle', 'settle', 'settle', 'later')
      if (act === 'store') await this.#store()
      else if (act === 'claim') await this.#claim()
      else if (act === 'later') await this.#later()
      else await this.#settle(this.#oneOf('apply', 'apply', 'fail', 'fail', 'release', 'quarantine', 'crash'))
      await this.#look()
    }
    this.#open.length = 0
    await this.#later()
    while (await this.#claim()) while (this.#open.length > 0) await this.#settle('apply')
    assert.deepEqual([...this.#rows.keys()], [], 'I12: no row sleeps on')
    assert.deepEqual(await this.#inbox.listWaiting({ consumer: this.#consumer, limit: 1 }), [])
  }

  #oneOf<const T>(...values: readonly T[]): T {
    return values[Math.floor(this.#random() * values.length)] as T
  }

  async #store(): Promise<void> {
    const rows = Array.from({ length: this.#oneOf(1, 1, 2, 4) }, () => {
      const key = this.#oneOf('a', 'a', 'b', 'c')
      this.#stored += 1
      const mark = markOf('a', { consumer: this.#consumer, messageId: `${key}${this.#stored}` })
      this.#rows.set(mark.messageId, { key, attempts: 0 })
      const delivery = deliveryOf({ orderingKey: key })
      return waitingOf(mark, { delivery, reason: 'behind', attempts: 0, error: undefined })
    })
    this.trace.push(`store ${namesOf(rows)}`)
    await this.#inbox.wait(rows)
  }

  /** @returns whether it has claimed a row. */
  async #claim(): Promise<boolean> {
    const filter = { consumer: this.#consumer, owner: randomUUID(), leaseMs: HOUR_MS, headsOnly: true, except: [] }
    const perKey = this.#oneOf(undefined, undefined, 1, 3)
    const prefetch = perKey && { owner: randomUUID(), limit: this.#oneOf(2, 10), bytesMax: 1_000, perKey }
    const checks = this.#oneOf(true, false)
    const { claimed, suspects } = await this.#inbox.claimDue({ ...filter, limit: this.#oneOf(1, 3), prefetch, checks })
    const suspect = suspects ? await this.#inbox.claimSuspect(filter) : undefined
    const all = suspect === undefined ? claimed : [...claimed, suspect]
    this.trace.push(`claim ${namesOf(all)}, perKey ${perKey}`)
    for (const held of all) {
      const { mark, claim, checked } = held
      const row = this.#rows.get(mark.messageId)
      assert.ok(row !== undefined, `I9: ${mark.messageId} is claimed after its end`)
      assert.equal(claim.attempts, row.attempts + 1, `I15: the attempt of ${mark.messageId}`)
      assert.ok(checked !== true || this.#firstOf(row.key) === row, `I8: ${mark.messageId} is checked too early`)
      if (this.#asleep.includes(mark.messageId)) this.#reach('a sleeping row is prefetched')
      Object.assign(row, { held, attempts: claim.uncounted ? row.attempts : claim.attempts })
    }
    const together = claimed.filter(({ claim }) => claim.uncounted === true && perKey === 3)
    if (together.length > 0) this.#open.push(together)
    this.#open.push(...all.filter((one) => !together.includes(one)).map((one) => [one]))
    return all.length > 0
  }

  /** All leases and backoffs end. Open claims stay valid until a newer one replaces them. */
  async #later(): Promise<void> {
    this.trace.push('later')
    await this.#pool.query(`update ${TABLE} set due_at = due_at - interval '2 hours' where consumer = $1`, [
      this.#consumer,
    ])
  }

  async #settle(how: 'apply' | 'fail' | 'release' | 'quarantine' | 'crash'): Promise<void> {
    const [list = []] = this.#open.splice(Math.floor(this.#random() * this.#open.length), 1)
    const [first] = list
    if (first === undefined) return
    this.trace.push(`${how} ${namesOf(list)}`)
    if (how === 'crash') return
    const own = this.#heldBy(first)
    if (how === 'apply') await this.#apply(list)
    if (how === 'fail') {
      const answer = await this.#inbox.postpone(first.claim, { reason: 'failed', dueInMs: this.#oneOf(0, HOUR_MS) })
      assert.equal(answer, own ? 'waiting' : 'fenced')
      if (own) Object.assign(own, { held: undefined, attempts: first.claim.attempts, hasFailed: true })
    }
    if (how === 'quarantine') {
      const answer = await this.#inbox.quarantineClaimed(first.claim, { reason: 'refused' })
      assert.equal(answer, own ? 'quarantined' : 'fenced')
      if (own) this.#rows.delete(first.mark.messageId)
    }
    await this.#release(list)
  }

  async #apply(list: readonly ClaimedWaiting[]): Promise<void> {
    const runs = list.map(({ mark, claim, delivery }) => ({ mark, claim, stopKey: delivery.orderingKey }))
    const open = await this.#inbox.openGuarded(runs, OPTIONS)
    const verdicts = await open.ask()
    if ((await open.commit(undefined, [])) !== 'committed') return
    for (const held of list.filter((_, index) => verdicts[index] === 'new')) {
      const row = this.#heldBy(held)
      assert.ok(row !== undefined, `I9: ${held.mark.messageId} is applied under a former claim`)
      assert.ok(this.#firstOf(row.key) === row, `I8: ${held.mark.messageId} overtakes an earlier row`)
      if (row.hasSlept) this.#reach('a row that has slept is applied')
      this.#rows.delete(held.mark.messageId)
    }
  }

  /** Also sends the claims that have ended, as a late repeat would. */
  async #release(list: readonly ClaimedWaiting[]): Promise<void> {
    await this.#inbox.release(
      list.map(({ claim }) => claim),
      0,
    )
    for (const held of list) {
      const row = this.#heldBy(held)
      if (row === undefined) continue
      Object.assign(row, { held: undefined, attempts: held.claim.attempts - 1 })
      this.#reach('a row is given back')
    }
  }

  async #look(): Promise<void> {
    const text = `select message_id from ${TABLE} where consumer = $1 and due_at <= 'epoch'`
    const { rows } = await this.#pool.query<{ message_id: string }>(text, [this.#consumer])
    this.#asleep = rows.map((row) => row.message_id)
    for (const name of this.#asleep) {
      const row = this.#rows.get(name) as Row
      const first = this.#firstOf(row.key)
      assert.ok(first !== row, `I12: ${name} sleeps, and is the first of its key`)
      row.hasSlept = true
      if (first?.hasFailed) this.#reach('a row sleeps behind a failing one')
    }
  }

  #firstOf(key: string): Row | undefined {
    return [...this.#rows.values()].find((row) => row.key === key)
  }

  #heldBy(held: ClaimedWaiting): Row | undefined {
    const row = this.#rows.get(held.mark.messageId)
    return row?.held === held ? row : undefined
  }
}

const namesOf = (rows: readonly Pick<ClaimedWaiting, 'mark'>[]) => rows.map(({ mark }) => mark.messageId).join(' ')
