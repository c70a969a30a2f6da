/** Leased operations on PostgreSQL: how an open transaction and an expired record affect a claim. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { rawClients } from '../../../../support/raw-client.ts'
import { type JobsDatabase, newJob, newStep, openJobs, recordOf } from '../../../../support/scenes/postgres-jobs.ts'

let database: JobsDatabase

beforeAll(async () => {
  database = await openJobs()
})

afterAll(() => database.close())

test('B27: while a transaction has an uncommitted job, other callers get `busy` without waiting', async () => {
  const jobs = database.jobs()
  const job = newJob({ kind: 'invoice' })
  const neighbour = newJob()
  const client = await database.admin.connect()
  await client.query('begin')
  expect(await jobs.enqueueIn(client, job, 0)).toBe('stored')
  expect(await jobs.enqueueIn(client, job, 0)).toBe('exists')
  const answers = await Promise.all([jobs.claim(job, 1_000), jobs.claim(neighbour, 1_000), jobs.enqueue(job, 0)])
  expect(answers).toEqual([{ kind: 'busy' }, { kind: 'claimed', fence: 1n, life: expect.any(Number) }, 'busy'])
  await client.query('rollback')
  client.release()
  expect(await jobs.enqueue(job, 0)).toBe('stored')
  expect(await jobs.claim(job, 1_000)).toEqual({ kind: 'exists' })
})

test('a record whose time is over makes room for a claim, in the middle of others', async () => {
  const jobs = database.jobs()
  const all = Array.from({ length: 5 }, () => newJob())
  await database.admin.query(
    `insert into effectively_once.operation
       (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, expires_at)
     select unnest($1::uuid[]), gen_random_uuid(), 'succeeded', 'canonical', '\\x00', '[]', 1, now() - interval '1 second'`,
    [[all[1]?.id, all[3]?.id]],
  )
  const answers = await Promise.all(all.map((job) => jobs.claim(job, 1_000)))
  expect(answers).toEqual(all.map(() => ({ kind: 'claimed', fence: 1n, life: expect.any(Number) })))
})

test.each(['commit', 'rollback'])('B110: a step whose work gets %s past tx is not stored', async (end) => {
  const jobs = database.jobs()
  const raw = rawClients(jobs.pool)
  const job = newJob()
  expect(await jobs.claim(job, 60_000)).toEqual({ kind: 'claimed', fence: 1n, life: expect.any(Number) })
  const opened = await jobs.openGuarded({ id: job.id, token: job.token, fence: 1n }, { idleTimeoutMs: 10_000 })
  await opened.tx.query('insert into business (name) values ($1)', [end])
  await raw().query(end)
  await raw().query('begin')
  expect(await opened.commit(newStep('ended', { type: 'transaction' }), [])).toBe('endedByWork')
  expect(await jobs.steps(job.id)).toEqual([])
})

test.each([
  ['token', 'gen_random_uuid()'],
  ['fence', '2'],
  ['lease_until', 'now()'],
])('I5: a changed %s fences a step that is open, and one that begins later', async (column, value) => {
  const jobs = database.jobs()
  const job = newJob()
  await jobs.claim(job, 60_000)
  const open = () => jobs.openGuarded({ ...job, fence: 1n }, { idleTimeoutMs: 10_000 })
  const [early, late] = [await open(), await open()]
  await early.tx.query('insert into business (name) values ($1)', [column])
  await database.admin.query(`update effectively_once.operation set ${column} = ${value} where id = $1`, [job.id])
  const ends = [await early.commit(newStep('s', { type: 'transaction' }), []), await late.ask()]
  await late.rollback()
  expect(ends).toEqual(['fenced', 'fenced'])
  expect((await database.admin.query('select from business where name = $1', [column])).rowCount).toBe(0)
})

test('a write that builds on a missing step is fenced, and its neighbours in the batch are not', async () => {
  const jobs = database.jobs()
  const all = Array.from({ length: 4 }, () => newJob())
  await Promise.all(all.map((job) => jobs.claim(job, 60_000)))
  const afters = [['a'], undefined, ['a', 'lost'], []]
  const owners = all.map((job, n) => ({ job, lease: { id: job.id, token: job.token, fence: 1n, after: afters[n] } }))
  await Promise.all(owners.map(({ lease }) => jobs.writeStep({ ...lease, after: [] }, newStep('a'))))
  const answers = ['stored', 'stored', 'fenced', 'stored']
  expect(await Promise.all(owners.map(({ lease }) => jobs.writeStep(lease, newStep('b'))))).toEqual(answers)
  expect(await Promise.all(owners.map(({ job, lease }) => jobs.complete(lease, recordOf(job))))).toEqual(answers)
  const release = { state: 'processing', dueInMs: 0, failed: false, reason: 'test' } as const
  expect(await Promise.all(owners.map(({ lease }) => jobs.release(lease, release)))).toEqual(all.map(() => 'fenced'))
})
