import { afterAll, beforeAll, expect, inject, test, vi } from 'vitest'
import { type PostgresService, startPostgres } from '../../../tools/services/postgres.ts'
import { DRILL_MS, drillHandler, drillWindow, failed, ofFault, statement } from './verdicts.ts'

// A drill waits for leases and time-outs most of its time. The longest ones stand first.
vi.setConfig({ maxConcurrency: 3 })

/** For drills that show something else than how a restart of the server ends. */
let server: PostgresService

beforeAll(async () => {
  server = await startPostgres({ forgetful: true })
})

afterAll(() => server.stop())

const onServer = () => ({ databaseUrl: server.url, throwAway: 'postgres' })

test.skipIf(inject('amqpUrl') === null).concurrent(
  'R48: a message acknowledged before its work is LOST with its process',
  async () => {
    expect(failed(await drillHandler('ack-first'))).toEqual([
      'kill after amqp:1:ack: LOST',
      'kill before sql:1:insert into invoices: LOST',
      'connection reset before sql:1:insert into invoices: LOST',
      'deadlock before sql:1:insert into invoices: LOST',
      'PostgreSQL restart before sql:1:insert into invoices: LOST',
    ])
  },
  DRILL_MS,
)

test.skipIf(inject('amqpUrl') === null).concurrent(
  'R48: an idempotent consumer that acknowledges after its work passes everywhere',
  async () => {
    const result = await drillHandler('ack-last', { amqpUrl: '' })
    expect(failed(result)).toEqual([])
    expect(result.passed).toBe(true)
    expect(ofFault(result, 'broker-restart')).toEqual(['RabbitMQ restart before amqp:1:ack: one effect'])
  },
  DRILL_MS,
)

test.skipIf(inject('amqpUrl') === null).concurrent(
  'R48: a confirmed message that is not persistent is LOST when the broker is restarted, and nowhere else',
  async () => {
    const result = await drillHandler('transient', { amqpUrl: '' })
    expect(failed(result)).toEqual(['RabbitMQ restart after amqp:1:publish events: LOST'])
  },
  DRILL_MS,
)

test.concurrent(
  'R48: a provider called inside a transaction without a key charges twice whenever the transaction does not commit',
  async () => {
    const result = await drillHandler('charge-in-transaction', onServer())
    expect(failed(result)).toContain('kill after http:POST /v1/charges: DUPLICATE')
    expect(failed(result)).toContain('time-out after http:POST /v1/charges: DUPLICATE')
    expect(failed(result)).toContain('serialization failure before sql:4:COMMIT: DUPLICATE')
    expect(ofFault(result, 'lost')).toContain('answer lost after sql:4:COMMIT: one effect')
    expect(result.windows.every(({ reached }) => reached)).toBe(true)
  },
  DRILL_MS,
)

test.concurrent(
  'R48: calls over TLS are windows like those over plain HTTP, and an untrusted server receives nothing',
  async () => {
    const result = await drillHandler('charge-over-tls', onServer())
    expect(ofFault(result, 'none')).toEqual(['no fault: one effect'])
    expect(failed(result)).toContain('kill after http:POST /v1/charges: DUPLICATE')
    expect(failed(result)).toContain('answer lost after http:POST /v1/mails: DUPLICATE')
    expect(failed(result)).toContain('time-out after http:POST /v1/mails: DUPLICATE')
    expect(result.windows.every(({ reached, window: { at } }) => reached || at?.label === 'POST /v1/distrusted')).toBe(
      true,
    )
  },
  DRILL_MS,
)

test.concurrent(
  'R48: if deliveries fail without a fault, the report names the pair and the step that differs',
  async () => {
    const result = await drillHandler('one-pot', onServer())
    expect(failed(result)).toEqual(['no fault: LOST', 'delivery 2 behind delivery 1: LOST'])
    expect(result.windows.map(({ name }) => name)).toContain('delivery 3 behind delivery 2')
    const run = result.windows.find(({ name }) => name === 'delivery 2 behind delivery 1')?.run
    expect(run?.events.at(-1)?.text).toBe(
      'here it is sql:insert into done -> INSERT 0 0; alone it is sql:insert into done -> INSERT 0 1',
    )
  },
  DRILL_MS,
)

test.concurrent(
  'R48: background work after the answer continues after a fault, and its duplicates are found',
  async () => {
    const result = await drillHandler('sends-later', onServer())
    expect(failed(result)).toContain('kill after http:POST /effects: DUPLICATE')
    expect(failed(result)).toContain('answer lost after http:POST /effects: DUPLICATE')
    // A successor finds the remaining work.
    expect(failed(result).filter((text) => text.endsWith('LOST'))).toEqual([])
  },
  DRILL_MS,
)

test.concurrent(
  'R48: a handler whose own answer is 409 passes, and in no window it is asked again for as long as a lease',
  async () => {
    const { windows, trace, passed } = await drillHandler('conflict-decided')
    expect(windows.filter((window) => !window.passed).map(({ name, verdict }) => `${name}: ${verdict}`)).toEqual([])
    expect(passed).toBe(true)
    expect(trace.map(({ label }) => label)).toEqual(['insert into decisions'])
    const repeated = windows.filter(({ run }) => run?.ended.some(({ vainMs }) => vainMs !== undefined))
    expect(repeated.map(({ name }) => name)).toEqual([])
  },
  DRILL_MS,
)

test.concurrent(
  'R48: a handler that answers success first and 409 to a repeat is reported',
  async () => {
    const result = await drillHandler('conflict-for-repeats')
    expect(failed(result)).toContain('kill after sql:1:insert into decisions: RESPONSE DIFFERS')
    expect(failed(result)).toContain('delivered three times at once: RESPONSE DIFFERS')
    expect(failed(result)).not.toContain('kill before sql:1:insert into decisions: RESPONSE DIFFERS')
  },
  DRILL_MS,
)

test.concurrent.for([
  ['a 202 that lasts, although plain repeats get the result', 'accepted-for-ever', 'kill', 'after', 'orders', 'STUCK'],
  ['a 202 after which a retry gets the result', 'accepted-for-a-while', 'kill', 'after', 'orders', 'one effect'],
  ["an error answered with a duplicate's 409", 'conflict-for-errors', 'reset', 'before', 'decisions', 'STUCK'],
  ['the same after the write', 'conflict-for-errors', 'lost', 'after', 'decisions', 'one effect'],
  ['an error answered with a 409 of its own', 'conflict-try-again', 'reset', 'before', 'decisions', 'one effect'],
] as const)(
  'R48: 202 and 409 are read as a plain repeat shows: %s',
  { timeout: DRILL_MS },
  async ([, handler, fault, side, table, verdict]) => {
    const { windows } = await drillWindow(handler, { fault, at: statement(`insert into ${table}`, side) }, onServer())
    expect(windows.at(-1)).toMatchObject({ window: { fault }, reached: true, verdict })
  },
)
