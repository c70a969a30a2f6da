import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../src/adapters/stores/postgres/schema/migrate.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import type { LiveOp } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { oncePerTicket } from '../../../tools/console/acts/act.ts'
import { preview } from '../../../tools/console/acts/preview.ts'
import { story } from '../../../tools/console/acts/story.ts'
import { causes } from '../../../tools/console/reads/causes.ts'
import { ACT, Gate } from '../../domain/job/cancel/cancel.cases.ts'
import { pglitePool } from '../../support/harnesses/pglite.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../support/mongodb.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'
import { Desk } from './desk.ts'
import { reopenCases, soldOut } from './reopen.cases.ts'
import { rerunCases } from './rerun.cases.ts'

let setup: JobSetup
let pool: pg.Pool

beforeAll(async () => {
  setup = await openJobs()
  pool = new pg.Pool({ connectionString: setup.url, max: 10 })
})
afterAll(async () => {
  await pool.end()
  await setup.close()
})

function allCases(store: () => unknown, isEncrypted = false): void {
  const open = () => new Desk(store() as Store<unknown>, isEncrypted)
  rerunCases(open)
  reopenCases(open)

  test.each(['job', 'refund'])(
    'a redrive of all parked work leaves a refused %s out, also without keys',
    async (what) => {
      const desk = open()
      await desk.refused(what === 'job' ? undefined : soldOut(desk), { whenCancelled: 'end' })
      const { admin } = new Desk(store() as Store<unknown>).once
      expect((await admin.bulk('redrive', { of: 'operations', kind: desk.kind }, ACT)).total).toBe(0)
    },
  )

  test('pages of refused jobs follow each other', async () => {
    for (const desk of [open(), open()]) await desk.refused()
    const { admin } = open().once
    const [first, second] = await admin.refused({ limit: 2 })
    expect(await admin.refused({ limit: 1, after: first?.id })).toMatchObject([{ id: String(second?.id) }])
  })
}

describe('a guarded pool, encrypted', () => allCases(() => postgres(guardedPool(pool)), true))
describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  beforeAll(async () => void (await migrate(inProcess)), 120_000)
  afterAll(() => inProcess.end())
  allCases(() => postgres(inProcess))
})
describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const store = () => mongodb(database.db, { answerTimeoutMs: 60_000 })
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await new Desk(store() as unknown as Store<unknown>).once.migrate()
  })
  afterAll(() => database.close())
  allCases(store)
})

const onServer = () => new Desk(postgres(pool) as Store<unknown>)

test('after a crash, a second refusal that the handler has caught is not sent again', async () => {
  const [desk, other, gate] = [onServer(), onServer(), new Gate()]
  const withFallback = async (op: LiveOp<unknown>) => {
    await desk.call(op).catch(() => desk.call(op, 'fallback'))
    await gate.pass()
  }
  await desk.refused(undefined, { whenRefused: 'park' })
  await desk.once.admin.redrive(desk.name, ACT)
  desk.refuses = ['charge']
  const stalled = desk
    .define(withFallback)
    .run(desk.job)
    .catch(() => {})
  await gate.reached
  await pool.query('update effectively_once.operation set lease_until = now(), due_at = now() where id = $1', [desk.id])
  desk.refuses = []
  await other.once.define(desk.kind, { handler: withFallback }).run(desk.job)
  gate.open()
  await stalled
  expect(desk.done).toEqual(['fallback'])
})

async function cli(...words: string[]): Promise<string> {
  const lines: string[] = []
  const print = (line: string) => lines.push(line)
  const { signal } = new AbortController()
  const io = { out: print, err: print, env: { DATABASE_URL: setup.url }, cwd: import.meta.dirname, signal }
  const by = words[0] === 'list' ? [] : ['--actor', ACT.actor, '--reason', ACT.reason]
  return `${await run([...words, ...by], '0.0.0', io)} ${lines.join('\n')}`
}

test.each([
  ['redrive', ['charge']],
  ['account', []],
])('the command lists refused jobs, and %s takes one, or all of a kind', async (act, done) => {
  await pool.query('delete from effectively_once.operation')
  for (const isBulk of [false, true]) {
    const desk = onServer()
    const kind = await desk.refused()
    for (const filter of [[], ['--state', 'refused']]) {
      expect(await cli('list', ...filter)).toMatch(new RegExp(`${desk.id} +refused .*HTTP 400 parameter_missing`))
    }
    expect(await cli(act, '--refused')).toMatch(/^2 /)
    expect(await cli(act, ...(isBulk ? ['--refused', '--kind', desk.kind] : [desk.id]))).toMatch(/^0 /)
    await desk.work(kind)
    expect([desk.done, await desk.listed()]).toEqual([done, []])
  }
})

test.each([
  ['redrive', 'may have paid'],
  ['accountForJob', 'cannot run again'],
] as const)('the console offers %s for a refused job, and warns before it', async (name, warning) => {
  const desk = onServer()
  await desk.refused()
  const [{ admin }, act] = [desk.once, { act: name, id: desk.id }]
  const asking = { admin, person: { name: 'ada', role: 'operator' }, signal: new AbortController().signal } as const
  const filters = (await causes(admin, { of: 'operations' })).causes.map(({ filter }) => filter)
  expect(filters).toContainEqual(expect.objectContaining({ cause: 'refused', kind: desk.kind }))
  expect((await story(admin, { id: desk.id })).next[0]?.acts).toContainEqual(act)
  const { effect, version } = await preview(asking, { act })
  expect(effect.join()).toContain(warning)
  const acted = await oncePerTicket()(asking, { act, version, reason: ACT.reason, ticket: randomUUID() })
  expect([acted.isDone, acted.undo, await desk.listed()]).toEqual([true, undefined, []])
})
