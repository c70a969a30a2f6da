/** Random programs run on plain postgres.js and inside guarded work, as in ../postgres/guarded/same-as-plain.heavy.test.ts. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, describe, expect, test } from 'vitest'
import { guardedSql, poolOf, postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { migratedDatabase } from '../../../support/database.ts'
import { DRIVERS, type Sql } from '../../../support/postgres-js.ts'
import { fc } from '../../../support/seeded-fast-check.ts'
import { sized } from '../../../support/sized.ts'
import { cases, takeRows } from '../postgres/guarded/cases.ts'
import { Program, type Step } from '../postgres/guarded/program.ts'
import { STATEMENTS, TABLES } from '../postgres/guarded/statements.ts'

const database = await migratedDatabase()
const observer = new pg.Pool({ connectionString: database.url })
await observer.query(TABLES)
afterAll(async () => {
  await observer.end()
  await database.drop()
})

const CONNECTIONS = 4
const failed = new Error('the work failed')
/** They leave nothing in a session. The driver gives no promise about the connection that a query on `sql` gets. */
const STATELESS = ['note', 'note', 'fail', 'read settings', 'read rows', 'invoice', 'child', 'double seat']
const LOCAL = ['set local', 'bound local', 'local by function', 'local role', 'all deferred']

/** postgres.js cannot destroy a connection, and reuses them in another order than `pg`. So clients clean up. */
function possible(steps: readonly Step[]): readonly Step[] {
  return steps
    .filter(([who, what]) => who !== 'pool' || STATELESS.includes(what))
    .map(([who, what]) => [who, what.includes('release(') ? 'clean and release()' : what])
}

async function answerOf(sql: Pick<Sql, 'unsafe'>, text: string, values: readonly unknown[] = []) {
  const rows = await sql.unsafe(text, values as never[])
  return { command: rows.command.split(' ')[0], rowCount: rows.count, rows }
}

function asPool(sql: Sql): pg.Pool {
  const on = (one: Pick<Sql, 'unsafe'>) => (text: string, values?: unknown[]) => answerOf(one, text, values)
  const connect = () => sql.reserve().then((one) => ({ query: on(one), release: () => one.release() }))
  return { query: on(sql), connect } as never
}

/** `reserve()` of version 3 never answers if a connection closes while it waits. */
async function discardAll(sql: Sql): Promise<void> {
  const all = await Promise.all(Array.from({ length: CONNECTIONS }, () => poolOf(sql).connect()))
  await Promise.all(all.map((one) => one.query({ text: 'discard all' })))
  for (const one of all) one.release()
}

type Node = { readonly catches: boolean } & (
  | { readonly what: string }
  | { readonly inside: readonly Node[]; readonly throws: boolean }
)

function nodes(depth: number): fc.Arbitrary<readonly Node[]> {
  const mostly = (value: boolean) => fc.constantFrom(value, value, !value)
  const what = fc.constantFrom(...STATELESS, ...(depth === 0 ? [] : LOCAL))
  const statement = fc.record({ what, catches: mostly(true) })
  const scope = () => fc.record({ inside: nodes(depth + 1), throws: mostly(false), catches: mostly(true) })
  return fc.array<Node>(depth === 3 ? statement : fc.oneof(statement, scope()), { maxLength: 4 })
}

/** A scope is `sql.begin` at the top, and `sql.savepoint` below. */
async function runTree(root: Sql, tree: readonly Node[]): Promise<readonly string[]> {
  const answers: string[] = []
  let count = 0
  const act = async (sql: Sql, node: Node): Promise<unknown> => {
    if ('what' in node) {
      const made = STATEMENTS[node.what]?.call(++count, 0) ?? ''
      return await (typeof made === 'string' ? answerOf(sql, made) : answerOf(sql, ...made))
    }
    const scope = Reflect.get(sql, sql === root ? 'begin' : 'savepoint') as (run: unknown) => Promise<unknown>
    return await scope(async (inner: Sql) => {
      await all(inner, node.inside)
      if (node.throws) throw failed
      return 'returned'
    })
  }
  const all = async (sql: Sql, list: readonly Node[]) => {
    for (const node of list) {
      try {
        answers.push(JSON.stringify(await act(sql, node)))
      } catch (error) {
        answers.push(`error ${(error as { code?: string }).code?.replace(/^235../, 'of a constraint')}`)
        if (!node.catches && sql !== root) throw error
      }
    }
  }
  await all(root, tree)
  return answers
}

describe.for(Object.entries(DRIVERS))('postgres.js %s', ([, driver]) => {
  const connect = () => driver(database.url, { max: CONNECTIONS, onnotice: () => {} })
  const [plain, guarded] = [connect(), guardedSql(connect())]
  // DISCARD ALL removes prepared statements, and the next work would run twice.
  const once = createOnce({ store: postgresJs(guarded, { acquireTimeoutMs: 60_000, preparedStatements: false }) })
  const inWork = (work: () => Promise<void>) =>
    once.transaction({ scope: 'programs', key: randomUUID(), payload: null }, work, { timeoutMs: 120_000 }).then(
      () => 'committed',
      (error: { readonly code: string }) => (error === (failed as object) ? 'thrown' : error.code),
    )
  afterAll(() => Promise.all([plain.end(), guarded.end()]))

  test('reserved connections give the same answers and rows inside guarded work, or are refused as the guide says', async () => {
    const { rows: empty } = await takeRows(observer)
    const property = fc.property(cases, async ({ during, throws, after }) => {
      const model = new Program(asPool(plain))
      await model.run(possible(during))
      const goesOn = !throws && !model.mayBeRefused
      if (goesOn) await model.run(possible(after))
      await model.releaseAll(true)
      await discardAll(plain)
      const expected = await takeRows(observer)

      const program = new Program(asPool(guarded))
      const end = await inWork(async () => {
        await program.run(possible(during))
        if (throws) throw failed
      })
      if (goesOn) await program.run(possible(after))
      await program.releaseAll(true)
      await discardAll(guarded)
      const found = await takeRows(observer)

      expect(program.answers).toEqual(model.answers)
      expect(throws ? ['thrown'] : ['committed', ...(goesOn ? [] : ['NOT_A_TRANSACTION'])]).toContain(end)
      expect(found.rows).toEqual(end === 'committed' ? expected.rows : empty)
    })
    await fc.assert(property, { numRuns: sized(2, 15, 600) })
  }, 1_800_000)

  test('sql.begin and sql.savepoint give the same answers and rows inside guarded work, also if errors are caught', async () => {
    await takeRows(observer)
    const property = fc.property(nodes(0), async (tree) => {
      const expected = { answers: await runTree(plain, tree), rows: (await takeRows(observer)).rows }
      let answers: readonly string[] = []
      const end = await inWork(async () => {
        answers = await runTree(guarded, tree)
      })
      expect({ end, answers, rows: (await takeRows(observer)).rows }).toEqual({ end: 'committed', ...expected })
    })
    await fc.assert(property, { numRuns: sized(4, 30, 1_000) })
  }, 1_800_000)
})
