/** `start` resolves after the due ticks are stored, unless they cannot be stored now. */
import pg from 'pg'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { TICKS_MAX } from '../../../src/domain/schedule/catch-up.ts'
import { createOnce, OnceError, type Tick } from '../../../src/index.ts'
import { freePort } from '../../../tools/services/postgres.ts'
import { migratedDatabase } from '../../support/database.ts'
import { processOn, storeAt } from './on-fake-clock.ts'

const HOUR = 3_600_000
const database = await migratedDatabase()
const pool = new pg.Pool({ connectionString: database.url })
afterAll(async () => {
  await pool.end()
  await database.drop()
})

test('a short-lived process runs every due tick by start, drain and stop', async () => {
  const ran: number[] = []
  const shortLived = async () => {
    const once = createOnce({ store: postgres(pool), quiet: true })
    const kind = once.define('report', { handler: (_op, at: number) => void ran.push(at) })
    const payload = ({ at }: Tick) => at.getTime()
    const schedule = once.schedule('report', { everyMs: HOUR, catchUp: 'all', kind, payload })
    const worker = once.worker({ kinds: [kind] })
    await Promise.all([schedule.start(), worker.start()])
    await worker.drain()
    await Promise.all([schedule.stop(), worker.stop()])
  }
  await shortLived()
  const last = (Math.floor(Date.now() / HOUR) - 3) * HOUR
  await pool.query('update effectively_once.progress set position = (position::jsonb || $1)::text', [
    { at: new Date(last) },
  ])
  await shortLived()
  expect(ran).toEqual(expect.arrayContaining([last + HOUR, last + 2 * HOUR, last + 3 * HOUR]))
})

test('start waits for more ticks than one transaction takes', async () => {
  const store = storeAt('2026-03-10T00:00Z')
  const options = { everyMs: 60_000, catchUp: 'all' } as const
  await processOn(store).schedule(options).start()
  store.database.advance((TICKS_MAX + 5) * 60_000)
  const { schedule, events } = processOn(store)
  await schedule(options).start()
  expect(events.flatMap((one) => (one.event === 'ticked' ? one.ticks : []))).toHaveLength(TICKS_MAX + 5)
})

test.for([
  ['waits until it has committed', true],
  ['gives up if it is frozen', false],
] as const)('while another process stores the due tick, start %s', async ([, isReleased]) => {
  const store = storeAt('2026-03-10T00:30Z')
  const first = processOn(store).schedule({ everyMs: HOUR })
  await first.start()
  await first.stop()
  store.database.advance(HOUR)
  const enqueueIn = store.jobs.enqueueIn.bind(store.jobs)
  const other = processOn(store).schedule({ everyMs: HOUR })
  const release = await new Promise<() => void>((held) => {
    store.jobs.enqueueIn = async (...given) => {
      store.jobs.enqueueIn = enqueueIn
      const answer = await enqueueIn(...given)
      await new Promise<void>(held)
      return answer
    }
    void other.start()
  })
  onTestFinished(release)
  const read = store.progress.read.bind(store.progress)
  let hasStarted = false
  await new Promise<void>((asked) => {
    store.progress.read = (id) => read(id).finally(asked)
    void processOn(store)
      .schedule({ everyMs: HOUR })
      .start()
      .then(() => (hasStarted = true))
  })
  await vi.advanceTimersByTimeAsync(300)
  expect(hasStarted).toBe(false)
  if (isReleased) release()
  await vi.advanceTimersByTimeAsync(isReleased ? 600 : 11_000)
  expect(hasStarted).toBe(true)
  release()
})

test('start resolves if the database is away from the beginning, or after the check', async () => {
  const away = new pg.Pool({ host: '127.0.0.1', port: await freePort() })
  const once = createOnce({ store: postgres(away), quiet: true })
  const schedule = once.schedule('a', { everyMs: HOUR, kind: once.define('a', { handler() {} }), payload: null })
  await schedule.start()
  await schedule.stop()
  await away.end()

  const store = storeAt('2026-03-10T00:30Z')
  store.progress.read = () => Promise.reject(new OnceError('STORE_UNAVAILABLE', 'away'))
  const process = processOn(store)
  await process.schedule({ everyMs: HOUR }).start()
  expect(process.events).toMatchObject([{ event: 'storeUnavailable' }])
})
