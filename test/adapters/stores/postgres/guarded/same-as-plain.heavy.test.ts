/**
 * Random programs run on a plain pool and inside guarded work. Their answers, the tables and the sessions of the pool agree,
 * or the difference is one that docs/requests/orms.md or the README of the store names (./program.ts).
 */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, expect, test } from 'vitest'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { eventually } from '../../../../support/eventually.ts'
import { fc } from '../../../../support/seeded-fast-check.ts'
import { sized } from '../../../../support/sized.ts'
import { cases, takeRows } from './cases.ts'
import { Program } from './program.ts'
import { SETTINGS, TABLES } from './statements.ts'

const database = await migratedDatabase()
const newPool = () => new pg.Pool({ connectionString: database.url })
const [observer, plain, guarded] = [newPool(), newPool(), guardedPool(newPool())]
// A DISCARD ALL after the work removes prepared statements, and the next work would run twice.
const once = createOnce({ store: postgres(guarded, { acquireTimeoutMs: 60_000, preparedStatements: false }) })
await observer.query(TABLES)
const defaults = Object.entries((await observer.query(SETTINGS)).rows[0]).map((entry) => entry.join(' '))
afterAll(async () => {
  await Promise.all([observer.end(), plain.end(), guarded.end()])
  await database.drop()
})

/** What the next requests would find on the connections of the pool. Connections with any of it are destroyed. */
async function takeState(pool: pg.Pool): Promise<readonly string[]> {
  await eventually('all clients are back', () => pool.idleCount === pool.totalCount)
  const clients = await Promise.all(Array.from({ length: pool.totalCount }, () => pool.connect()))
  const states = clients.map(async (client) => {
    const { rows } = await client.query(`${SETTINGS}, array(
      select 'table ' || relname from pg_class where relnamespace = pg_my_temp_schema()
      union all select 'prepared ' || name from pg_prepared_statements where from_sql) as objects`)
    const { objects, ...settings } = rows[0]
    const found = Object.entries(settings).map((entry) => entry.join(' '))
    const state = [...found.filter((entry) => !defaults.includes(entry)), ...(objects as string[])]
    client.release(state.length > 0)
    return state
  })
  return (await Promise.all(states)).flat()
}

const failed = new Error('the work failed')

test('a program gives the same answers, rows and sessions inside guarded work, or is refused as the guide says', async () => {
  const { rows: empty } = await takeRows(observer)
  const ends = new Set<string>()
  const property = fc.property(cases, async ({ during, throws, after, cleans }) => {
    const model = new Program(plain)
    await model.run(during)
    const goesOn = !throws && !model.mayBeRefused
    if (goesOn) await model.run(after)
    await model.releaseAll(cleans)
    const expected = { state: await takeState(plain), ...(await takeRows(observer)) }

    const program = new Program(guarded)
    const work = async () => {
      await program.run(during)
      if (throws) throw failed
    }
    const end = await once
      .transaction({ scope: 'programs', key: randomUUID(), payload: null }, work, { timeoutMs: 120_000 })
      .then(
        () => 'committed',
        (error: { readonly code: string }) => (error === (failed as object) ? 'thrown' : error.code),
      )
    if (goesOn) await program.run(after)
    await program.releaseAll(cleans)
    const found = { state: await takeState(guarded), ...(await takeRows(observer)) }

    ends.add(end)
    expect(program.answers).toEqual(model.answers)
    expect(throws ? ['thrown'] : ['committed', ...(goesOn ? [] : ['NOT_A_TRANSACTION'])]).toContain(end)
    expect(found.rows).toEqual(end === 'committed' ? expected.rows : empty)
    // The guarded pool may destroy a connection that the plain pool keeps.
    expect(end === 'committed' ? expected.state : []).toEqual(expect.arrayContaining([...found.state]))
    // The order decides how many triggers run before a constraint fails.
    if (!model.answers.some((answer) => answer.endsWith('constraint'))) expect(found.firings).toBe(expected.firings)
  })
  await fc.assert(property, { numRuns: sized(90, 120, 2_200) })
  expect([...ends]).toEqual(expect.arrayContaining(['committed', 'thrown', 'NOT_A_TRANSACTION']))
}, 1_800_000)
