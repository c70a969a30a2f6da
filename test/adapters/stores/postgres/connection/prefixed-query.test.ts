import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type {
  PgClient,
  PgResult,
  PgStatement,
} from '../../../../../src/adapters/stores/postgres/connection/driver-types.ts'
import { type BatchPort, batchPort } from '../../../../../src/adapters/stores/postgres/connection/wire/batch.ts'
import { sendPrefixed } from '../../../../../src/adapters/stores/postgres/connection/wire/prefixed-query.ts'
import { createDatabase } from '../../../../support/database.ts'
import { afterOldestPg } from '../../../../support/pg-release.ts'

let database: Awaited<ReturnType<typeof createDatabase>>
beforeAll(async () => {
  database = await createDatabase()
  const admin = await connected()
  await admin.query('create table kept (n int primary key)')
  await admin.end()
})
afterAll(() => database.drop())

async function connected(options: pg.ClientConfig & { pipeline?: boolean } = {}): Promise<pg.Client> {
  const client = new pg.Client({ connectionString: database.url, ...options })
  client.on('error', () => {})
  await client.connect()
  return client
}

function portOf(client: pg.Client): BatchPort {
  const port = batchPort(client)
  if (port === null) throw new Error('this driver takes no batches')
  return port
}

const BEGIN: PgStatement = { name: 'begin', text: 'begin' }
const answer = (value: string): PgStatement => ({
  name: 'gate',
  text: 'select $1::text',
  values: [value],
  columns: ['v'],
})
const REFUSE: PgStatement = { name: 'refuse', text: 'select (1 / $1::int)::text', values: ['0'], columns: ['v'] }

interface Prefixed {
  /** The return value of `query` for the user's statement; undefined if it was not prefixed. */
  readonly answer: Promise<pg.QueryResult> | undefined
  /** How the statements in front ended. */
  readonly prefix: Promise<readonly PgResult[]>
}

function prefixed(client: pg.Client, statements: readonly PgStatement[], ...args: readonly unknown[]): Prefixed {
  let sent: ReturnType<typeof sendPrefixed>
  const prefix = new Promise<readonly PgResult[]>((resolve, reject) => {
    const end = (error: Error | null, results: readonly PgResult[]) =>
      error === null ? resolve(results) : reject(error)
    const again = () => Promise.reject(new Error('not prefixed'))
    const given = { statements, prepare: true, end, observe: () => {}, again }
    sent = sendPrefixed(client as unknown as PgClient, portOf(client), given, args)
  })
  prefix.catch(() => {})
  return { answer: sent?.answer as Promise<pg.QueryResult> | undefined, prefix }
}

const count = async (client: pg.Client): Promise<number> =>
  Number((await client.query('select count(*) as n from kept')).rows[0].n)

describe.each([{ pipeline: true }, { pipeline: false }])('a client with $pipeline', (options) => {
  test('answers both: ours to us, the result of the statement to its caller, again and again', async () => {
    const client = await connected(options)
    const statement = { name: 'named', text: 'select $1::int + 1 as n', values: [1] }
    await client.query(statement)
    for (let time = 0; time < 3; time++) {
      const both = prefixed(client, [BEGIN, answer('passed')], statement)
      expect((await both.answer)?.rows).toEqual([{ n: 2 }])
      expect(await both.prefix).toMatchObject([{ command: 'BEGIN' }, { rows: [{ v: 'passed' }] }])
      await client.query('rollback')
    }
    await client.end()
  })

  test('takes text with values, and a callback, as the driver does', async () => {
    const client = await connected(options)
    expect((await prefixed(client, [BEGIN], 'select $1::text as t', ['x']).answer)?.rows).toEqual([{ t: 'x' }])
    const result = await new Promise<pg.QueryResult>((resolve, reject) => {
      prefixed(client, [answer('a')], 'select $1::text as t', ['y'], (error: Error | null, found: pg.QueryResult) =>
        error === null ? resolve(found) : reject(error),
      )
    })
    expect(result.rows).toEqual([{ t: 'y' }])
    await client.end()
  })

  test('I4: a prefix that fails keeps the statement from running at all, and both get the error', async () => {
    const client = await connected(options)
    const both = prefixed(client, [BEGIN, REFUSE], 'insert into kept values ($1)', [1])
    await expect(both.answer).rejects.toMatchObject({ code: '22012' })
    await expect(both.prefix).rejects.toMatchObject({ code: '22012' })
    await client.query('rollback')
    expect(await count(client)).toBe(0)
    await client.end()
  })

  test('B105: a BEGIN that fails keeps the statement from committing by itself', async () => {
    const client = await connected(options)
    const both = prefixed(
      client,
      [{ text: 'begin isolation level no_such_level' }, answer('a')],
      'insert into kept values ($1)',
      [1],
    )
    await expect(both.answer).rejects.toMatchObject({ code: '42601' })
    await expect(both.prefix).rejects.toMatchObject({ code: '42601' })
    expect(await count(client)).toBe(0)
    await client.end()
  })

  test('a named statement is prefixed only after it was prepared, and stays prepared if it is skipped', async () => {
    const client = await connected(options)
    const statement = { name: 'skipped', text: 'select $1::int as n', values: [7] }
    expect(prefixed(client, [BEGIN, REFUSE], statement).answer).toBeUndefined()
    await client.query(statement)
    await expect(prefixed(client, [BEGIN, REFUSE], statement).answer).rejects.toMatchObject({ code: '22012' })
    await client.query('rollback')
    expect((await client.query(statement)).rows).toEqual([{ n: 7 }])
    await client.end()
  })

  test('a statement that the driver refuses, or that has no Sync of its own, is not prefixed and not sent', async () => {
    const client = await connected(options)
    await client.query({ name: 'taken', text: 'select $1::int', values: [1] })
    for (const args of [
      [{ name: 'taken', text: 'select $1::text', values: ['x'] }],
      ['select $1::text', 'no list'],
      [{ text: 'select $1::int', values: [1], rows: 1 }],
      [{ text: 'select $1::int', values: [1], callback: 'no function' }],
      [{ name: 'no values', text: 'select 1' }],
    ]) {
      expect(prefixed(client, [BEGIN], ...args).answer).toBeUndefined()
    }
    expect(
      (await client.query({ name: 'taken', text: 'select $1::int as n', values: [2] }).catch((e) => e)).message,
    ).toMatch(/must be unique/)
    expect((await client.query({ name: 'taken', text: 'select $1::int', values: [2] })).rowCount).toBe(1)
    await client.end()
  })

  test('an error of the statement itself is its own: the prefix has passed', async () => {
    const client = await connected(options)
    const both = prefixed(client, [BEGIN, answer('passed')], 'select 1 / $1::int', [0])
    await expect(both.answer).rejects.toMatchObject({ code: '22012' })
    expect(await both.prefix).toHaveLength(2)
    await expect(client.query('select 1')).rejects.toMatchObject({ code: '25P02' })
    await client.end()
  })

  // pg 8.11 sends no Sync after such a value, so its client hangs.
  test.for(afterOldestPg('a value'))(
    '%s that the driver cannot send is an error of the statement, and the prefix passes',
    async () => {
      const client = await connected(options)
      const circle: { self?: unknown } = {}
      circle.self = circle
      const both = prefixed(client, [BEGIN, answer('passed')], 'select $1::json', [circle])
      await expect(both.answer).rejects.toThrow(TypeError)
      expect(await both.prefix).toHaveLength(2)
      await client.query('rollback')
      expect((await client.query('select 1 as one')).rows).toEqual([{ one: 1 }])
      await client.end()
    },
  )

  test('a lost connection fails both', async () => {
    const client = await connected(options)
    const lost = new Promise((resolve) => client.once('end', resolve))
    const end = { text: 'select pg_terminate_backend(pg_backend_pid())' }
    const both = prefixed(client, [BEGIN, end], 'select $1::int', [1])
    await expect(both.answer).rejects.toThrow()
    await expect(both.prefix).rejects.toThrow()
    await lost
  })

  test('statements for the simple protocol, and query objects of the user, are not prefixed and not sent', async () => {
    const client = await connected(options)
    expect(prefixed(client, [BEGIN], 'select 1').answer).toBeUndefined()
    expect(prefixed(client, [BEGIN], { text: 'select 1' }).answer).toBeUndefined()
    expect(prefixed(client, [BEGIN], new pg.Query('select $1::int', [1])).answer).toBeUndefined()
    const { rows } = await client.query(
      'select pg_current_xact_id_if_assigned() as xid, now() = statement_timestamp() as fresh',
    )
    expect(rows).toEqual([{ xid: null, fresh: true }])
    await client.end()
  })
})

test('statements in flight around a prefixed one get their own answers', async () => {
  const client = await connected({ pipeline: true })
  const before = client.query('select $1::int as n', [1])
  const both = prefixed(client, [BEGIN, answer('2')], 'select $1::int as n', [3])
  const after = client.query('select $1::int as n', [4])
  expect((await before).rows).toEqual([{ n: 1 }])
  expect((await both.prefix)[1]?.rows).toEqual([{ v: '2' }])
  expect((await both.answer)?.rows).toEqual([{ n: 3 }])
  expect((await after).rows).toEqual([{ n: 4 }])
  await client.end()
})
