/** The pages that a claim in turns reads. The release run has the million jobs that bench/README.md names. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { statements } from '../../../../../src/adapters/stores/postgres/job/claims.sql.ts'
import * as controls from '../../../../../src/adapters/stores/postgres/job/controls.sql.ts'
import { limitValues } from '../../../../../src/adapters/stores/postgres/job/controls.ts'
import { type JobsDatabase, openJobs } from '../../../../support/scenes/postgres-jobs.ts'
import { sized } from '../../../../support/sized.ts'

const HALF = sized(30_000, 30_000, 500_000)
const TENANTS = 10_000
let database: JobsDatabase

/** @param due - Of the job number `n`. It is in line if that has passed, as after a start. */
function add(count: number, scope: string, due: string): Promise<unknown> {
  return database.admin.query(
    `insert into effectively_once.operation (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, expires_at,
       fence, claims, failures, kind, kind_version, payload, due_at, lined_at)
     select gen_random_uuid(), gen_random_uuid(), 'processing', 'canonical', sha256(''), json_build_array(${scope}), 0, 'infinity',
       0, 0, 0, 'mail', 1, '{"key":"k","payload":1}', due, case when due <= now() then due else '-infinity' end
     from generate_series(1, $1) n, lateral (select now() + ${due} + n * interval '1 microsecond' as due) timed`,
    [count],
  )
}

function claimOfTen(perScope: number) {
  const limit = { name: 'mail', everyMs: 0, concurrency: undefined, perScope, versions: [1, -1] }
  const kinds = ['mail', 'finish:mail'].flatMap((kind) =>
    limit.versions.map((version) => ({ kind, version, leaseMs: 3_600_000, claimsMax: 10, limit })),
  )
  return statements('"effectively_once"').claimDue({
    kind: kinds.map(({ kind }) => kind),
    version: kinds.map(({ version }) => version),
    leaseMs: kinds.map(({ leaseMs }) => leaseMs),
    claimsMax: kinds.map(({ claimsMax }) => claimsMax),
    mayPrefetch: [],
    limit: 10,
    prefetch: 0,
    prefetchBytesMax: 0,
    sparesLast: true,
    lowWaterMarkMs: null,
    sightMs: null,
    ...limitValues(kinds),
  })
}

const finish = () =>
  database.admin.query(`update effectively_once.operation
    set state = 'succeeded', due_at = null, lease_until = null, payload = null, expires_at = now() + '1 day'
    where id = any((select running from effectively_once.control where part = 'kind')::uuid[]) and lease_until is not null`)

/** The medians of some claims. The first claims of a connection also read the catalog. */
async function measure(perScope: number, claims: number, finishes: boolean) {
  const { text, values } = claimOfTen(perScope)
  const client = await database.admin.connect()
  const seen: { pages: number; jobs: number }[] = []
  for (let count = 0; count < claims; count++) {
    if (finishes) await finish()
    const { rows } = await client.query({ text: `explain (analyze, buffers, timing off, format json) ${text}`, values })
    const [{ Plan: plan }] = rows[0]['QUERY PLAN']
    seen.push({ pages: plan['Shared Hit Blocks'] + plan['Shared Read Blocks'], jobs: plan['Actual Rows'] - 1 })
  }
  client.release()
  return seen.sort((one, other) => one.pages - other.pages)[claims >> 1]
}

beforeAll(async () => {
  database = await openJobs()
  await database.admin.query('alter table effectively_once.operation set (autovacuum_enabled = false)')
  await Promise.all([add(HALF, "'flood'", "interval '-1 hour'"), add(HALF, `n % ${TENANTS}`, "interval '1 day'")])
  await database.admin.query('vacuum analyze effectively_once.operation')
}, 600_000)
afterAll(() => database.close())

test('a claim passes neither the backlog of one scope nor the scopes with only delayed jobs', async () => {
  expect(await measure(1_000, 15, true)).toEqual({ jobs: 10, pages: expect.toSatisfy((pages: number) => pages <= 700) })
  expect(await measure(3, 5, false)).toEqual({ jobs: 0, pages: expect.toSatisfy((pages: number) => pages <= 700) })
})

test('a claim among 10,000 scopes with due jobs reads at most 700 pages, and 2,000 beside 300 running jobs', async () => {
  await add(5 * TENANTS, `n % ${TENANTS}`, "interval '-1 second'")
  expect(await measure(3, 15, true)).toEqual({ jobs: 10, pages: expect.toSatisfy((pages: number) => pages <= 700) })
  await measure(3, 27, false)
  expect(await measure(3, 5, false)).toEqual({ jobs: 10, pages: expect.toSatisfy((pages: number) => pages <= 2_000) })
}, 120_000)

test('the gauge passes no backlog, and reads a few pages for each held scope', async () => {
  const sql = controls.statements('"effectively_once"')
  const queue = { kind: 'mail', version: 1, limit: 1_000 }
  const beside = ['["flood"]', ...Array.from({ length: TENANTS / 2 }, (_, n) => `[${n}]`)]
  for (const [{ text, values }, pagesMax] of [
    [sql.dueOldest(queue), 2_000],
    [sql.dueOfScopes({ ...queue, beside }), 15_000],
  ] as const) {
    const { rows } = await database.admin.query({ text: `explain (analyze, buffers, format json) ${text}`, values })
    const [{ Plan: plan, JIT: compiled }] = rows[0]['QUERY PLAN']
    expect([plan['Actual Rows'], compiled]).toEqual([1_000, undefined])
    expect(plan['Shared Hit Blocks'] + plan['Shared Read Blocks']).toBeLessThan(pagesMax)
  }
})

test('a claim passes neither a backlog that waits for its rate, nor one to find a job with a head start', async () => {
  await database.admin.query(`
    delete from effectively_once.operation where scope <> '["flood"]' or fence > 0;
    update effectively_once.operation set head_start_ms = 86400000 where id::text < '8'`)
  await database.admin.query('vacuum analyze effectively_once.operation')
  const few = expect.toSatisfy((pages: number) => pages <= 700)
  expect(await measure(1_000, 5, true)).toEqual({ jobs: 10, pages: few })
  const others = 'select from effectively_once.operation where fence > 0 and head_start_ms is null'
  expect((await database.admin.query(others)).rowCount).toBe(0)
  await database.jobs().tenants.set('mail', '["flood"]', { everyMs: 86_400_000 })
  expect(await measure(1_000, 7, true)).toEqual({ jobs: 0, pages: few })
})

test('each claim passes a thousand scopes that wait for their rate, and the next one goes on from there', async () => {
  await add(3_000, 'n', "interval '-1 second'")
  await database.admin.query(`
    insert into effectively_once.control (part, name, scope, turn_ms, turn_at)
    select part, 'mail ' || effectively_once.job_line(scope, true), scope, 86400000, now()
    from effectively_once.operation, unnest('{tenant,turn}'::text[]) part
    where scope not in ('["flood"]', '[7]')`)
  let jobs = 0
  for (let claims = 0; claims < 4; claims++) jobs += (await measure(1_000, 1, false))?.jobs ?? 0
  expect(jobs).toBe(1)
})
