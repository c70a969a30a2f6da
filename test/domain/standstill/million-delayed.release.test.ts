/** The console and the gauges find problems behind a million delayed jobs, and read few of those. */
import pg from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { JOBS } from '../../../src/adapters/stores/mongodb/job/documents.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { READS } from '../../../src/admin/gauges/reads.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { attention } from '../../../tools/console/reads/attention.ts'
import { causes } from '../../../tools/console/reads/causes.ts'
import { migratedDatabase } from '../../support/database.ts'
import { freshDatabase, sharedMongo } from '../../support/mongodb.ts'
import { sceneOn, UNTIL } from '../../support/scenes/list.ts'
import { causeProblems, job, PROBLEMS } from './warnings.ts'

const JOBS_COUNT = 1_000_000
/** MongoDB takes minutes to store a million. Any number above `READ_MAX` reveals a scan. */
const DOCUMENTS_COUNT = 50_000
const READ_MAX = 20_000
const LONG = { timeout: 900_000 }

const remind = (once: LiveOnce<unknown>) =>
  once.define('remind', { handler() {} }).start(job(), { delayMs: 604_800_000 })

async function problemsAreSeen(once: LiveOnce<unknown>): Promise<void> {
  await vi.waitFor(
    async () => {
      const { standstills, unchecked } = await attention(once.admin)
      expect([...standstills.map(({ state, name = '-' }) => `${state} ${name}`).sort(), ...unchecked]).toEqual(PROBLEMS)
    },
    { ...UNTIL, interval: 1_000 },
  )
  const filters = (await causes(once.admin, { of: 'operations' })).causes.map(({ filter }) => filter)
  expect(filters.map(({ kind }) => kind)).toEqual(['remind', 'label', 'pay'])
  for (const filter of filters) expect((await once.admin.matching(filter)).items).not.toEqual([])
  const readings = (await Promise.all(READS.map((read) => read(engineOf('test', once))))).flat()
  const raised = readings.filter(({ gauge, value }) => gauge === 'standstills' && value > 0)
  expect(raised.map(({ labels }) => labels['state'])).toEqual(['due', 'needs-caller', 'job-fails'])
}

test('on PostgreSQL', LONG, async () => {
  const database = await migratedDatabase()
  // One session, so that its statistics have all reads.
  const pool = new pg.Pool({ connectionString: database.url, max: 1 })
  const writers = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => Promise.all([pool.end(), writers.end()]).then(() => database.drop()))
  const shop = sceneOn(postgres(writers)).once
  await remind(shop)
  const same = `token, state, fingerprint_mode, fingerprint, scope, outcome_version, expires_at, fence, due_at, claims, failures,
    kind, kind_version, payload`
  await pool.query(`alter table effectively_once.operation set (autovacuum_enabled = off);
    insert into effectively_once.operation (id, ${same})
    select lpad(n::text, 32, '0')::uuid, ${same} from effectively_once.operation, generate_series(1, ${JOBS_COUNT}) n`)
  await causeProblems(shop)
  const rowsRead = async () => {
    await pool.query('select pg_stat_force_next_flush()')
    const sum = "select seq_tup_read + idx_tup_fetch as read from pg_stat_user_tables where relname = 'operation'"
    return Number((await pool.query(sum)).rows[0].read)
  }
  const { once } = sceneOn(postgres(pool))
  // The gauges are read all the time, also before the statistics know of the jobs.
  const atFirst = await rowsRead()
  for (const read of READS) await read(engineOf('test', once))
  expect((await rowsRead()) - atFirst).toBeLessThan(READ_MAX)
  await pool.query('analyze effectively_once.operation')
  const before = await rowsRead()
  await problemsAreSeen(once)
  expect((await rowsRead()) - before).toBeLessThan(READ_MAX)
})

test.skipIf(sharedMongo === undefined)('on MongoDB', LONG, async () => {
  const { db } = await freshDatabase(sharedMongo)
  const once = createOnce({ store: mongodb(db), quiet: true }) as LiveOnce<unknown>
  await remind(once)
  const copies = [
    { $limit: 1 },
    { $set: { copy: { $range: [0, DOCUMENTS_COUNT] } } },
    { $unwind: '$copy' },
    { $set: { _id: { $toString: '$copy' }, copy: '$$REMOVE' } },
    { $merge: { into: JOBS.name, whenMatched: 'fail' } },
  ]
  await db.collection(JOBS.name).aggregate(copies).toArray()
  await causeProblems(once)
  const isWide = { $or: [{ keysExamined: { $gt: READ_MAX } }, { docsExamined: { $gt: READ_MAX } }] }
  await db.command({ profile: 1, filter: isWide })
  await problemsAreSeen(once)
  expect(await db.collection('system.profile').distinct('command')).toEqual([])
})
