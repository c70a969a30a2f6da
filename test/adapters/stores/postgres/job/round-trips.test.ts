/** What a job costs on PostgreSQL, counted on the wire. */
import { randomUUID } from 'node:crypto'
import { EventEmitter, once as emitted } from 'node:events'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { StatementRunner } from '../../../../../src/adapters/stores/postgres/connection/statement-runner.ts'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOp } from '../../../../../src/index.ts'
import { eventually } from '../../../../support/eventually.ts'
import { countingProxy } from '../../../../support/round-trips.ts'
import { type JobSetup, openJobs } from '../../../../support/scenes/jobs.ts'

type Op = LiveOp<pg.PoolClient>

const HOUR_MS = 3_600_000
const NO_POLLS = { pollMs: 60_000 }

let setup: JobSetup
beforeAll(async () => {
  setup = await openJobs()
})
afterAll(() => setup.close())

const send = (op: Op, name: string, answer?: () => unknown) =>
  op.effect(name, {
    request: null,
    delivery: 'keyed',
    call: async (_, { idempotencyKey }) => (await answer?.()) ?? idempotencyKey,
  })

async function open(handler: (op: Op) => unknown) {
  const proxy = await countingProxy(setup.url)
  const pool = new pg.Pool({ connectionString: proxy.url })
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(() => once.close().then(() => pool.end()))
  const kind = once.define(`order-${randomUUID()}`, { key: (id: string) => id, leaseMs: 600_000, handler })
  const drain = async (concurrency = 10) => {
    const worker = once.worker({ kinds: [kind], concurrency })
    await worker.start()
    await worker.drain()
    await worker.stop()
  }
  return { once, kind, proxy, drain }
}

/** The statements outside transactions from here on, by their names, with the rows that each has returned. */
function watchStatements(): (name: string) => Promise<number[]> {
  const spies = [vi.spyOn(StatementRunner.prototype, 'ask'), vi.spyOn(StatementRunner.prototype, 'write')]
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()))
  return (name) =>
    Promise.all(
      spies.flatMap(({ mock }) =>
        mock.calls.flatMap(([{ text }], at) =>
          new RegExp(`effectively-once:job.(${name}) `).test(text)
            ? Promise.resolve(mock.results[at]?.value).then(({ rows }) => rows.length as number)
            : [],
        ),
      ),
    )
}

const WRITES = 'write|write_step|effect_decided|complete_1|release'

test.for<[string, number, (op: Op) => unknown]>([
  ["the README's job", 3, (op) => send(op, 'send')],
  ['a job of two calls', 4, (op) => send(op, 'reserve').then(() => send(op, 'send'))],
  [
    'a job of a call, a transaction and a call',
    6,
    async (op) => {
      await send(op, 'reserve')
      await op.transaction('book', async ({ tx }) => void (await tx.query('select $1::int', [1])))
      await send(op, 'send')
    },
  ],
])('%s takes %i round trips after its add', async ([, roundTrips, handler]) => {
  const { once, kind, proxy } = await open(handler)
  const events = new EventEmitter()
  await once.worker({ kinds: [kind], ...NO_POLLS, onEvent: ({ event }) => events.emit(event) }).start()
  const counts: number[] = []
  // The least of several, because the worker also checks the server now and then, and a notification can cause a second claim.
  while (counts.length < 8 || (counts.length < 200 && !counts.includes(roundTrips))) {
    const order = () => Promise.all([emitted(events, 'completed'), kind.add(randomUUID())])
    counts.push((await proxy.count(order)).roundTrips - 1)
  }
  expect(Math.min(...counts)).toBe(roundTrips)
})

test('the results and outcomes of fifty calls that end together share a statement', async () => {
  const answered = Promise.withResolvers<void>()
  let calls = 0
  const { kind, drain } = await open((op) => send(op, 'send', () => (++calls, answered.promise)))
  await Promise.all(Array.from({ length: 50 }, () => kind.add(randomUUID())))
  const drained = drain(50)
  await eventually('all calls have begun', () => calls === 50)
  const sent = watchStatements()
  answered.resolve()
  await drained
  expect(await sent(WRITES)).toHaveLength(1)
})

test('fifty jobs that sleep together share their release, and the read of their steps', async () => {
  const { kind, drain } = await open((op) => op.sleep('rest', HOUR_MS))
  await Promise.all(Array.from({ length: 50 }, () => kind.add(randomUUID())))
  const sent = watchStatements()
  await drain(50)
  await setup.advance(HOUR_MS)
  await drain(50)
  // The releases with their deadlines, the time-outs, and the outcomes.
  expect([(await sent(WRITES)).length, await sent('find'), await sent('steps')]).toEqual([3, [50], [50]])
})

test('the wakes of a long loop read no more steps than its first ones', async () => {
  const { kind, drain } = await open(async (op) => {
    for (let round = 0; round < 20; round++) {
      await send(op, 'send')
      await op.sleep('rest', HOUR_MS)
    }
  })
  await kind.add(randomUUID())
  const sent = watchStatements()
  // `advance` would change the steps too.
  const pass = `update effectively_once.operation set created_at = created_at - interval '1 hour', due_at = now() where due_at is not null`
  for (let wake = 0; wake <= 20; wake++) await setup.admin.query(pass).then(() => drain())
  const rows = await sent('steps')
  expect(rows).toHaveLength(20)
  expect(rows.slice(10)).toEqual(Array.from({ length: 10 }, () => 6))
})
