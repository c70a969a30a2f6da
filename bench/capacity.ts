/**
 * Capacity: the bytes that each kind of record takes in tables and indexes, for docs/databases/postgres.md.
 *
 * Each kind is written through the public functions into a schema of its own. A plain VACUUM follows each tenth, as autovacuum
 * would, so the figures include the free space of pages and not every dead row.
 *
 * @module
 */

import { randomBytes, randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type pg from 'pg'
import { idempotency } from '../src/adapters/frameworks/fetch/index.ts'
import { createLedger, transfer } from '../src/adapters/ledger/index.ts'
import { postgres } from '../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, type LiveOp } from '../src/index.ts'
import { memoryBroker } from '../tools/memory/broker/index.ts'
import { startDatabase } from './database.ts'
import { type Result, valueResult } from './report.ts'
import type { Suite } from './suite.ts'

const RECORDS = 5_000
const ROUNDS = 10
const CALLERS = 8
/** Of every payload, request, result and response, as JSON. */
const CONTENT_BYTES = 200

interface Subject {
  readonly once: LiveOnce<pg.PoolClient>
  readonly pool: pg.Pool
  readonly schema: string
}

interface Kind {
  /** Tables that hold something else, such as the record of the transaction that adds an event. */
  readonly without?: readonly string[]
  /** For a kind whose records take long: its share of `RECORDS`, and how many are written at once. */
  readonly share?: number
  readonly callers?: number
  /** Returns the function that writes one record. */
  readonly writer: (subject: Subject) => () => Promise<unknown>
}

const content = () => ({
  note: randomBytes(CONTENT_BYTES)
    .toString('hex')
    .slice(0, CONTENT_BYTES - '{"note":""}'.length),
})
const operation = () => ({ scope: [randomUUID(), 'orders'], key: randomUUID(), payload: content() })
const message = () => ({ id: randomUUID(), type: 'order.created.v1', body: content() })
const event = () => ({ topic: 'order.created.v1', orderingKey: randomUUID(), payload: content() })
const charge = (op: LiveOp<pg.PoolClient>) =>
  op.effect('charge', {
    request: content(),
    delivery: 'keyed',
    call: async (_request, { idempotencyKey: _key }) => content(),
  })

/** An answer of 1,000 bytes that takes ten seconds. */
const answerInMoments = (op: LiveOp<pg.PoolClient>) =>
  op.memo('model', async () => {
    for (let token = 0; token < 200; token++) {
      op.emit({ text: ` ${randomBytes(2).toString('hex')}` })
      await sleep(50)
    }
  })

const route = (status: number, keepResponse: boolean): Kind => ({
  writer({ once }) {
    const headers = () => (status === 201 ? { location: `/orders/${randomUUID()}` } : {})
    const serve = idempotency(
      once,
      { scope: () => randomUUID(), operation: 'POST /orders', keepResponse, writes: 'none' },
      () => Response.json(content(), { status, headers: headers() }),
    )
    return async () => {
      const request = { method: 'POST', headers: { 'idempotency-key': randomUUID() }, body: '{}' }
      const response = await serve(new Request('http://127.0.0.1/orders', request))
      if (response.status !== status) throw new Error(`the route responded with ${response.status}`)
    }
  },
})

const job = (handler: (op: LiveOp<pg.PoolClient>) => Promise<unknown>, without: readonly string[] = []): Kind => ({
  without,
  writer({ once }) {
    const kind = once.define('order.pay', { handler })
    return () => kind.run(operation())
  },
})

const inbox = (handle: () => void): Kind => ({
  writer({ once }) {
    const billing = once.inbox({ name: 'billing', whenFailed: 'store', attemptsMax: 1, handle, onEvent() {} })
    return () => billing.receive(message())
  },
})

const outbox: Kind = {
  without: ['operation'],
  writer:
    ({ once }) =>
    () =>
      once.transaction(operation(), ({ outbox }) => outbox.add(event())),
}

/** The README's program: a request with its response, and its finished job with one call. */
const readmeOrder: Kind = {
  writer({ once }) {
    type Order = { readonly id: string; readonly cents: number }
    const confirmation = once.define('order.confirm', {
      key: ({ id }: Order) => id,
      handler: (op, request) =>
        op.effect('send', {
          request,
          delivery: 'keyed',
          call: (_order, { idempotencyKey }) => ({ id: idempotencyKey }),
        }),
    })
    const serve = idempotency(once, { scope: () => randomUUID(), operation: 'POST /orders' }, async () => {
      const order = { id: randomUUID(), cents: 4_200 }
      await confirmation.add(order)
      return Response.json(order, { status: 201 })
    })
    return async () => {
      const request = { method: 'POST', headers: { 'idempotency-key': randomUUID() }, body: '{"cents":4200}' }
      const response = await serve(new Request('http://127.0.0.1/orders', request))
      await confirmation.run(confirmation.job((await response.json()) as Order))
    }
  },
}

const KINDS: Readonly<Record<string, Kind>> = {
  'readme-order': readmeOrder,
  request: route(201, false),
  'request-with-response': route(201, true),
  refused: route(422, false),
  transaction: {
    writer:
      ({ once }) =>
      () =>
        once.transaction(operation(), content),
  },
  job: job(async () => content()),
  step: job((op) => op.transaction('book', content), ['operation']),
  call: job(charge, ['operation']),
  output: { ...job(answerInMoments, ['operation']), share: 0.1, callers: 50 },
  abandoned: {
    writer:
      ({ once }) =>
      async () => {
        const gone = new Error('the caller does not retry')
        await once
          .run(operation(), (op) => charge(op).then(() => Promise.reject(gone)))
          .catch((error: unknown) => {
            if (error !== gone) throw error
          })
      },
  },
  event: outbox,
  history: { ...outbox, without: ['operation', 'outbox'] },
  mark: inbox(() => {}),
  quarantined: inbox(() => {
    throw new Error('the order does not exist')
  }),
  ledger: {
    writer({ pool, schema }) {
      const ledger = createLedger(pool, { schema })
      return () => ledger.post({ id: randomUUID(), movements: transfer('sales', randomUUID(), 4_200n, 'EUR') })
    },
  },
}

export const capacitySuite: Suite = async ({ say, messages = RECORDS, only }) => {
  const database = await startDatabase()
  try {
    // Sizes do not depend on the wait for the disk.
    const pool = database.pool({ options: '-c synchronous_commit=off' })
    const results: Result[] = []
    for (const [name, kind] of Object.entries(KINDS)) {
      if (only !== undefined && only !== `bytes-${name}`) continue
      const { table, indexes } = await measure(pool, name, kind, messages)
      const value = table + indexes
      const figure = { name: `bytes-${name}`, value, unit: 'bytes', direction: 'lower', pairs: 1 } as const
      results.push(valueResult({ ...figure, quartiles: [value, value] }, say))
      say(`  table ${table}, indexes ${indexes}`)
    }
    return { versions: { postgres: database.version }, durable: false, results }
  } finally {
    await database.stop()
  }
}

async function measure(pool: pg.Pool, name: string, kind: Kind, given: number) {
  const { writer, without = [], share = 1, callers = CALLERS } = kind
  const records = given * share
  const schema = name.replaceAll('-', '_').concat('_records')
  const once = createOnce({ store: postgres(pool, { schema }), quiet: true })
  await once.migrate()
  const write = writer({ once, pool, schema })
  const sizes = async () => {
    const { rows } = await pool.query<{ name: string; table: number; indexes: number }>(
      `select oid::regclass::text as name, pg_table_size(oid)::float8 as table, pg_indexes_size(oid)::float8 as indexes
       from pg_class where relkind = 'r' and relnamespace = $1::regnamespace and relname <> all($2)`,
      [schema, without],
    )
    return rows
  }
  const round = async () => {
    let left = Math.ceil(records / ROUNDS)
    const caller = async () => {
      while (left-- > 0) await write()
    }
    await Promise.all(Array.from({ length: callers }, caller))
    if (name === 'history') await publish(once)
    await pool.query(`vacuum ${(await sizes()).map((table) => table.name).join(', ')}`)
  }
  // The first round pays for the first pages and the maps of each table.
  await round()
  const before = await sizes()
  for (let done = 0; done < ROUNDS; done += 1) await round()
  const after = await sizes()
  const grown = (part: 'table' | 'indexes') => {
    const sum = (tables: typeof before) => tables.reduce((bytes, table) => bytes + table[part], 0)
    return Math.round((sum(after) - sum(before)) / (ROUNDS * Math.ceil(records / ROUNDS)))
  }
  return { table: grown('table'), indexes: grown('indexes') }
}

async function publish(once: LiveOnce<pg.PoolClient>): Promise<void> {
  const broker = memoryBroker()
  broker.queue('all', { topics: ['#'] })
  const relay = once.relay({ broker, history: true })
  await relay.start()
  await relay.drain()
  await relay.stop()
}
