import { afterAll, beforeAll, expect, inject, test } from 'vitest'
import type { DrillOptions, DrillResult } from '../../../tools/drill/drill.ts'
import type { At, Window } from '../../../tools/drill/run/window.ts'
import { type PostgresService, startPostgres } from '../../../tools/services/postgres.ts'
import { DRILL_MS, drillWindow, failed, statement } from './verdicts.ts'

let server: PostgresService

beforeAll(async () => {
  server = await startPostgres({ forgetful: true })
})

afterAll(() => server.stop())

const amqpUrl = inject('amqpUrl')
const onServers = (): DrillOptions => ({
  databaseUrl: server.url,
  throwAway: 'postgres',
  amqpUrl: amqpUrl ?? '',
  workers: 1,
})
const relay = (words: string, window: Window): Promise<DrillResult> =>
  drillWindow('relay', window, { ...onServers(), env: { ...process.env, RELAY: words } })
const publish: At = { kind: 'amqp', label: 'publish events', nth: 1, position: 1, side: 'after' }

test.concurrent(
  'R48: the effect of a poller is counted across a restart of PostgreSQL, by SQL and by a function with its own connection',
  async () => {
    const at = { ...statement('update orders', 'after'), busy: { nth: 1 } }
    const result = await drillWindow('poller', { fault: 'restart', at }, { databaseUrl: '', workers: 1 })
    expect(failed(result)).toEqual([])
    expect(result.windows[0]?.run?.counts).toEqual({ own: 1, sql: 1 })
    expect(result.windows[0]?.run?.traces[0]?.struckAt?.answer?.text).toBe('UPDATE 1')
  },
  DRILL_MS,
)

test.concurrent(
  'R48: the drill waits for the effect of a poller also if the repeat of a request is refused',
  async () => {
    const at = statement('insert into orders', 'after')
    expect(failed(await drillWindow('poller', { fault: 'kill', at }, onServers()))).toEqual([])
  },
  DRILL_MS,
)

// One at a time: the drills use the same queue.
test.skipIf(amqpUrl === null)(
  'R48: equal messages without an id count as two, and copies with an id as one',
  async () => {
    const [plain] = (await drillWindow('copies', { fault: 'none' }, onServers())).windows
    expect(plain?.run?.counts).toEqual({ 'no-id': 2, 'empty-id': 2, 'other-header': 2, id: 1, 'id-header': 1 })
    expect(plain?.verdict).toBe('DUPLICATE')
  },
  DRILL_MS,
)

test.skipIf(amqpUrl === null)(
  'R48: the second copy of a relay without message ids is counted, although the first is there long before',
  async () => {
    expect(failed(await relay('no-id', { fault: 'kill', at: publish }))).toEqual([
      'kill after amqp:1:publish events: DUPLICATE',
    ])
  },
  DRILL_MS,
)

test.skipIf(amqpUrl === null)(
  'R48: a window at a poll that comes after the effect is reached',
  async () => {
    const at = { ...statement('select from outbox for update', 'before'), nth: 8 }
    const result = await relay('listen', { fault: 'deadlock', at })
    expect(failed(result)).toEqual([])
  },
  DRILL_MS,
)

test.skipIf(amqpUrl === null)(
  'R48: a window at the second batch of a relay moves to the first if there is only one',
  async () => {
    const at = { ...statement('delete from outbox', 'before'), nth: 2, busy: { nth: 2 } }
    expect(failed(await relay('', { fault: 'kill', at }))).toEqual([])
  },
  DRILL_MS,
)

test.skipIf(amqpUrl === null).each(['deadlock', 'kill'] as const)(
  'drill: a consumer keeps the dead letters that it declares, and its message survives a %s',
  async (fault) => {
    const result = await drillWindow(
      'dead-letters',
      { fault, at: statement('insert into refunds', 'before') },
      onServers(),
    )
    expect(failed(result)).toEqual([])
    expect(result.windows[0]?.run?.counts).toEqual({ effects: 1 })
  },
  DRILL_MS,
)

test.skipIf(amqpUrl === null)(
  'drill: a queue that the handler declares is empty in each run, also if the drill file does not name it',
  async () => {
    const throwAway = decodeURIComponent(new URL(amqpUrl ?? '').pathname.slice(1)) || '/'
    const options = { ...onServers(), databaseUrl: '', throwAway }
    const at: At = { ...publish, label: 'publish unnamed', side: 'before' }
    const result = await drillWindow('leaves-messages', { fault: 'kill', at }, options)
    expect(result.windows[0]?.run?.counts).toEqual({ effects: 1 })
  },
  DRILL_MS,
)
