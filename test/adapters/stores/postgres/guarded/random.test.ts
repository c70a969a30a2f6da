/** Random transactions that run at the same time in one work. ./same-as-plain.heavy.test.ts has programs that run in order. */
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

const rowsOf = async (name: string): Promise<number[]> =>
  (await plain.query('select step from written where program = $1 order by step', [name])).rows.map(({ step }) => step)

test('random concurrent transactions keep exactly the rows reported as committed, or the whole work is refused', async () => {
  const once = createOnce({ store: postgres(guarded) })
  let kept = 0
  for (let seed = 1; seed <= sized(15, 100, 500); seed++) {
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
