/**
 * Random programs of nested transactions, on a plain pool and on a guarded one inside a work: both give the same
 * answers and the same rows. If a rollback on the guarded pool would undo a reported commit, the whole work is refused.
 */
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { seededRandom } from '../../../../support/seeded-random.ts'
import { sized } from '../../../../support/sized.ts'

let database: Awaited<ReturnType<typeof migratedDatabase>>
let plain: pg.Pool
let guarded: pg.Pool
beforeAll(async () => {
  database = await migratedDatabase()
  plain = new pg.Pool({ connectionString: database.url })
  guarded = guardedPool(new pg.Pool({ connectionString: database.url }))
  await plain.query('create table written (program text, step int); create index on written (program)')
})
afterAll(async () => {
  await Promise.all([plain.end(), guarded.end()])
  await database.drop()
})

interface Frame {
  readonly client: pg.PoolClient
  /** Another client has committed a write while this transaction was open. */
  holds: boolean
}

/** One program: the same for the same seed. */
class Program {
  readonly answers: string[] = []
  /** A rollback undid the commit of another client, or a COMMIT ended as a rollback. */
  hasLost = false
  readonly #name: string
  readonly #pool: pg.Pool
  readonly #random: () => number
  readonly #open: Frame[] = []
  #steps = 0

  constructor(name: string, pool: pg.Pool, seed: number) {
    this.#name = name
    this.#pool = pool
    this.#random = seededRandom(seed)
  }

  async run(): Promise<void> {
    for (let n = 0; n < 4; n++) await this.#step(0)
  }

  async #step(depth: number): Promise<void> {
    const choice = this.#random()
    if (choice < 0.4 && depth < 3) await this.#transaction(depth)
    else if (choice < 0.5) await this.#ask(this.#pool, 'select 1 / 0')
    else if (choice < 0.6) await this.#ask(this.#pool, 'select count(*) > 0 from pg_class')
    else await this.#insert(this.#pool)
  }

  async #insert(on: Pick<pg.Pool, 'query'>): Promise<void> {
    this.#steps += 1
    await this.#ask(on, `insert into written values ('${this.#name}', ${this.#steps})`)
    if (on === this.#pool) this.#promise()
  }

  #promise(): void {
    for (const frame of this.#open) frame.holds = true
  }

  async #transaction(depth: number): Promise<void> {
    const client = await this.#pool.connect()
    const frame: Frame = { client, holds: false }
    await this.#ask(client, 'begin')
    this.#open.push(frame)
    const length = Math.floor(this.#random() * 4)
    for (let n = 0; n < length; n++) {
      if (this.#random() < 0.5) await this.#insert(client)
      else if (this.#random() < 0.3) await this.#savepoint(frame, depth)
      else await this.#step(depth + 1)
    }
    const end = this.#random()
    if (end < 0.15) await this.#ask(client, 'select 1 / 0')
    await this.#ask(client, end < 0.6 ? 'commit' : 'rollback')
    this.#open.pop()
    if (end < 0.15) this.hasLost = true
    else if (end >= 0.6) this.hasLost ||= frame.holds
    else this.#promise()
    client.release()
  }

  async #savepoint(frame: Frame, depth: number): Promise<void> {
    const before = frame.holds
    frame.holds = false
    await this.#ask(frame.client, 'savepoint a')
    await this.#insert(frame.client)
    if (this.#random() < 0.5) await this.#step(depth + 1)
    if (this.#random() < 0.5) {
      await this.#ask(frame.client, 'release savepoint a')
    } else {
      await this.#ask(frame.client, 'select 1 / 0')
      await this.#ask(frame.client, 'rollback to savepoint a')
      this.hasLost ||= frame.holds
    }
    frame.holds ||= before
  }

  async #ask(on: Pick<pg.Pool, 'query'>, text: string): Promise<void> {
    const answer = await on.query(text).then(
      ({ command, rowCount }) => `${command} ${rowCount}`,
      (error: { readonly code: string }) => error.code,
    )
    this.answers.push(`${text.replace(this.#name, '')}: ${answer}`)
  }
}

const rowsOf = async (name: string): Promise<number[]> =>
  (await plain.query('select step from written where program = $1 order by step', [name])).rows.map(({ step }) => step)

test.concurrent('random programs give the same answers and rows on a guarded pool, or are refused as a whole', async () => {
  const once = createOnce({ store: postgres(guarded) })
  const ends = { same: 0, refused: 0 }
  for (let seed = 1; seed <= sized(15, 500); seed++) {
    const model = new Program(`plain ${seed}`, plain, seed)
    await model.run()
    const program = new Program(`guarded ${seed}`, guarded, seed)
    const running = once.transaction({ scope: 'programs', key: `${seed}`, payload: null }, () => program.run())
    const refusal: unknown = await running.then(
      () => undefined,
      (error: { readonly code: string }) => error.code,
    )
    expect({ seed, answers: program.answers }).toEqual({ seed, answers: model.answers })
    expect([seed, refusal]).toEqual([seed, model.hasLost ? 'NOT_A_TRANSACTION' : undefined])
    expect([seed, await rowsOf(`guarded ${seed}`)]).toEqual([seed, model.hasLost ? [] : await rowsOf(`plain ${seed}`)])
    ends[model.hasLost ? 'refused' : 'same'] += 1
  }
  expect(Math.min(ends.same, ends.refused)).toBeGreaterThan(0)
}, 120_000)

test.concurrent('random concurrent transactions keep exactly the rows reported as committed, or the whole work is refused', async () => {
  const once = createOnce({ store: postgres(guarded) })
  let kept = 0
  for (let seed = 1; seed <= sized(15, 500); seed++) {
    const random = seededRandom(seed)
    const name = `concurrent ${seed}`
    const committed: number[] = []
    let steps = 0
    const insert = async (on: Pick<pg.Pool, 'query'>) => {
      steps += 1
      const step = steps
      await on.query('insert into written values ($1, $2)', [name, step])
      return step
    }
    const transaction = async (depth: number): Promise<void> => {
      const client = await guarded.connect()
      const own: number[] = []
      let end = 'rollback'
      try {
        await client.query('begin')
        for (let n = Math.floor(random() * 3); n >= 0; n--) {
          own.push(await insert(client))
          // Another service is called, and its answer takes longer than others wait.
          if (random() < 0.1) await new Promise((resolve) => setTimeout(resolve, 15))
          // A function that was not passed the transaction.
          if (random() < 0.1) committed.push(await insert(guarded))
          if (random() < 0.1 && depth < 2) await transaction(depth + 1)
        }
        if (random() < 0.2) await client.query('select 1 / 0').catch(() => {})
        if (random() < 0.7) end = 'commit'
      } finally {
        const { command } = await client.query(end)
        client.release()
        if (command === 'COMMIT') committed.push(...own)
      }
    }
    const running = once.transaction({ scope: 'concurrent', key: `${seed}`, payload: null }, async ({ tx }) => {
      // Some works use `tx` itself as well.
      const direct = async () => {
        for (let n = 0; n < 4; n++) {
          await new Promise((resolve) => (random() < 0.5 ? setImmediate(resolve) : setTimeout(resolve, random() * 4)))
          await insert(tx).then(
            (step) => committed.push(step),
            () => {},
          )
        }
      }
      const besides = seed % 3 === 0 ? [direct()] : []
      const flows = Array.from({ length: 1 + Math.floor(random() * 5) }, async () => {
        if (random() < 0.3) await new Promise((resolve) => setTimeout(resolve, random() * 20))
        if (random() < 0.3) committed.push(await insert(guarded))
        else await transaction(0)
      })
      await Promise.allSettled([...flows, ...besides])
    })
    const refusal: unknown = await running.then(
      () => undefined,
      (error: { readonly code: string }) => error.code,
    )
    expect([seed, refusal]).toEqual([seed, refusal === undefined ? undefined : 'NOT_A_TRANSACTION'])
    const expected = refusal === undefined ? committed.toSorted((a, b) => a - b) : []
    expect([seed, await rowsOf(name)]).toEqual([seed, expected])
    if (refusal === undefined) kept += 1
  }
  expect(kept).toBeGreaterThan(0)
}, 120_000)
