/** Transactions of the application that end badly: a COMMIT that rolls back, a lost connection, no end at all. */
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import express from 'express'
import pg from 'pg'
import { afterAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../../../src/adapters/frameworks/express/index.ts'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, rejected } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { eventually } from '../../../../support/eventually.ts'
import { listen } from '../../../../support/http/adapters/node.ts'

const database = await migratedDatabase()
const observer = new pg.Pool({ connectionString: database.url, max: 1 })
const pool = guardedPool(new pg.Pool({ connectionString: database.url }))
const once = createOnce({ store: postgres(pool), quiet: true })
await observer.query('create table written (name text)')
beforeEach(() => observer.query('delete from written'))
afterAll(async () => {
  await Promise.all([pool.end(), observer.end()])
  await database.drop()
})

const failed = new Error('the work failed')
const ignore = () => {}
const operation = () => ({ scope: 'shop', key: randomUUID(), payload: null })
const written = async () => (await observer.query('select name from written')).rows.map(({ name }) => name)

/** Sends the texts on one client, and catches their errors. */
async function sendAll(...texts: readonly string[]): Promise<void> {
  const client = await pool.connect()
  for (const text of texts) await client.query(text).catch(ignore)
  client.release()
}

describe('a transaction with a caught error', () => {
  const FAILING = ['begin', "insert into written values ('undone')", 'select 1 / 0']

  test.each([
    ['COMMIT', [...FAILING, 'commit']],
    ['END', [...FAILING, 'end']],
    ['COMMIT before a ROLLBACK', [...FAILING, 'commit', 'rollback']],
    ['COMMIT after a savepoint', ['begin', 'savepoint a', ...FAILING.slice(1), 'commit']],
  ])('fails the work at its %s, and the key stays free', async (_, texts) => {
    const same = operation()
    await expect(once.transaction(same, () => sendAll(...texts))).rejects.toMatchObject({
      code: 'NOT_A_TRANSACTION',
      message: expect.stringContaining('A COMMIT ended as a rollback'),
    })
    expect(await once.transaction(same, () => null)).toMatchObject({ replayed: false })
  })

  test.each([
    ['ROLLBACK', [...FAILING, 'rollback']],
    ['a rollback to a savepoint', ['begin', 'savepoint a', ...FAILING.slice(1), 'rollback to a', 'commit']],
  ])('lets the work go on after %s', async (_, texts) => {
    await once.transaction(operation(), () => sendAll(...texts, "insert into written values ('after')"))
    expect(await written()).toEqual(['after'])
  })

  test('can still end as a stored refusal', async () => {
    const refusing = () => sendAll(...FAILING, 'commit').then(() => rejected('sold out'))
    expect(await once.transaction(operation(), refusing)).toMatchObject({ state: 'rejected' })
  })
})

describe('after a lost connection', () => {
  test.each(['pool', 'tx'])('a work that wraps the error of its statement on %s runs again', async (name) => {
    let runs = 0
    await once.transaction(operation(), async ({ tx }) => {
      const text = ++runs === 1 ? 'select pg_terminate_backend(pg_backend_pid())' : 'select 1'
      await (name === 'tx' ? tx : pool).query(text).catch(() => Promise.reject(failed))
    })
    expect(runs).toBe(2)
  })

  test.each(['rollback', 'rollback to savepoint a'])("'%s' does not hide the error of the work", async (text) => {
    const work = once.transaction(operation(), async () => {
      const client = await pool.connect()
      await client.query('begin')
      await client.query('savepoint a')
      const { rows } = await client.query('select pg_backend_pid() as pid')
      await observer.query('select pg_terminate_backend($1, 60000)', [rows[0].pid])
      expect(await client.query(text)).toMatchObject({ command: 'ROLLBACK' })
      throw failed
    })
    await expect(work).rejects.toBe(failed)
  })
})

describe('a transaction that outlasts its work', () => {
  /** On a busy machine the time may be over before the transaction has begun, so the caller tries again. */
  const named = (ask: () => Promise<string>, ...texts: readonly string[]) =>
    eventually('the open transaction is named', async () => {
      const report = await ask()
      return texts.every((text) => report.includes(text))
    })

  test('is named by the error of the time limit', async () => {
    const leaving = () => pool.query('begin').then(ignore)
    const ask = () => once.transaction(operation(), leaving, { timeoutMs: 100 }).then(String, String)
    await named(ask, 'its transaction or cursor on the guarded pool was still open')
  })

  test('is named by the reports of a route whose middleware ends it after the response', async () => {
    let heard: unknown
    const onError = (error: unknown) => {
      heard = error
    }
    const guard = idempotency(once, { scope: () => 'shop', timeoutMs: 200, onError })
    const app = express().post('/', guard, async (_request, response) => {
      const client = await pool.connect()
      await client.query('begin')
      response.once('finish', () => void client.query('rollback').finally(() => client.release()))
      await client.query("insert into written values ('order')")
      response.status(201).end()
    })
    const server = await listen(http.createServer(app))
    onTestFinished(() => server.close())
    const ask = async () => {
      const { status } = await fetch(`http://127.0.0.1:${server.port}`, {
        method: 'POST',
        headers: { 'idempotency-key': randomUUID() },
      })
      return `${status} ${String(heard)}`
    }
    await named(ask, '503 ', 'has answered, but a transaction or cursor on the guarded pool is still open after 200 ms')
    expect(await written()).toEqual([])
  })
})
