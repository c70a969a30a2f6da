/** References and the status resource: who can name an operation, and under which rules its answer is given out. */

import { randomUUID } from 'node:crypto'
import express, { type Request } from 'express'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { idempotency, onceOf, operationStatus } from '../../src/adapters/frameworks/express/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import { engineOf } from '../../src/domain/operation/engine.ts'
import { identify } from '../../src/domain/operation/identity.ts'
import { References } from '../../src/http/routes/operation-url-references.ts'
import { createOnce, type LiveOnce } from '../../src/index.ts'
import { createDatabase } from '../support/database.ts'

let database: Awaited<ReturnType<typeof createDatabase>>
let pool: pg.Pool
beforeAll(async () => {
  database = await createDatabase()
  pool = new pg.Pool({ connectionString: database.url })
  await createOnce({ store: postgres(pool) }).migrate()
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const newOnce = () => createOnce({ store: postgres(pool) })
const references = (once: LiveOnce<pg.PoolClient>) => References.read(engineOf('test', once))
/** As releases with schema 0011 named an operation: by its id, which can be computed from scope and key. */
const formerRef = (id: string) => `op_${Buffer.from(id.replaceAll('-', ''), 'hex').toString('base64url')}`

describe('references', () => {
  test('all processes on a database name an operation alike, and another database names it otherwise', async () => {
    const id = randomUUID()
    const [one, other] = [await references(newOnce()), await references(newOnce())]
    expect(one.of(id)).toMatch(/^op_2[\w-]{22}$/)
    expect(other.of(id)).toBe(one.of(id))
    expect(await other.idOf(one.of(id))).toBe(id)
    const elsewhere = await createDatabase()
    const pool = new pg.Pool({ connectionString: elsewhere.url })
    const apart = createOnce({ store: postgres(pool) })
    await apart.migrate()
    expect((await references(apart)).of(id)).not.toBe(one.of(id))
    await pool.end()
    await elsewhere.drop()
  })

  test('the form of earlier releases names only operations that are older than the secret', async () => {
    const once = newOnce()
    const refs = await references(once)
    const { id } = identify(['acme', 'POST /payouts'], 'payout:4711')
    await once.transaction({ scope: ['acme', 'POST /payouts'], key: 'payout:4711', payload: null }, () => 1)
    expect(await refs.idOf(formerRef(id))).toBeUndefined()
    await pool.query(`update effectively_once.operation set created_at = created_at - interval '1 day' where id = $1`, [
      id,
    ])
    expect(await refs.idOf(formerRef(id))).toBe(id)
  })

  test('other text is not a reference', async () => {
    const refs = await references(newOnce())
    const ref = refs.of(randomUUID())
    for (const text of ['', 'op_', 'op_x', `${ref}x`, `../${ref}`, ref.slice(3)]) {
      expect(await refs.idOf(text), text).toBeUndefined()
    }
  })

  test('an emptied table of secrets is named with its cure, which brings no guessable name back', async () => {
    const once = createOnce({ store: postgres(pool, { schema: 'emptied' }) })
    await once.migrate()
    await once.transaction({ scope: 'acme', key: 'payout:4711', payload: null }, () => 1)
    await pool.query('delete from emptied.secret')
    const error = await references(once).catch((error: unknown) => error)
    expect(error).toMatchObject({ code: 'SCHEMA_MISSING', message: expect.stringContaining('lacks the secret') })
    await pool.query(/INSERT .*;/.exec(String(error))?.[0] ?? '')
    expect(await (await references(once)).idOf(formerRef(identify('acme', 'payout:4711').id))).toBeUndefined()
  })
})

describe('the status resource', () => {
  type Caller = Request & { get(name: string): string | undefined }
  const role = (request: Caller) => request.get('x-role')

  /** Two processes with the same code: each has its own `once`. */
  async function serve(options: { readonly authorize: boolean }) {
    const once = newOnce()
    const app = express()
    app.use(express.json())
    const scope = () => 'acme'
    const authorizeReplay = (request: Caller) => role(request) === 'owner'
    app.post(
      '/payouts',
      idempotency(once, { scope, ...(options.authorize ? { authorizeReplay } : {}) }),
      (request, response) => {
        response.status(201).json({ ref: onceOf(once, request).operationRef, iban: 'PL61 1090' })
      },
    )
    app.get('/operations/:ref', operationStatus(once, { scope }))
    const server = app.listen(0, '127.0.0.1')
    await new Promise((resolve) => server.once('listening', resolve))
    const address = server.address()
    const url = `http://127.0.0.1:${typeof address === 'object' ? address?.port : ''}`
    const send = (path: string, as: string, key?: string) =>
      fetch(`${url}${path}`, {
        method: key === undefined ? 'GET' : 'POST',
        headers: { 'x-role': as, ...(key === undefined ? {} : { 'idempotency-key': key }) },
      })
    return { send, close: () => server.close() }
  }

  test('follows the authorizeReplay of the route that made the answer', async () => {
    const server = await serve({ authorize: true })
    const key = randomUUID()
    const { ref } = (await (await server.send('/payouts', 'owner', key)).json()) as { readonly ref: string }
    expect((await server.send('/payouts', 'clerk', key)).status).toBe(403)
    expect((await server.send(`/operations/${ref}`, 'clerk')).status).toBe(403)
    expect(await (await server.send(`/operations/${ref}`, 'owner')).json()).toMatchObject({
      state: 'completed',
      result: { status: 201, body: { iban: 'PL61 1090' } },
    })
    server.close()
  })

  test('returns only the state in a process that has not seen the route yet', async () => {
    const [first, second] = [await serve({ authorize: true }), await serve({ authorize: true })]
    const answer = await first.send('/payouts', 'owner', randomUUID())
    const { ref } = (await answer.json()) as { readonly ref: string }
    expect(await (await second.send(`/operations/${ref}`, 'clerk')).json()).toEqual({
      operation_ref: ref,
      state: 'completed',
    })
    first.close()
    second.close()
  })

  test('withholds the answer in a process that does not serve the route', async () => {
    const first = await serve({ authorize: true })
    const answer = await first.send('/payouts', 'owner', randomUUID())
    const { ref } = (await answer.json()) as { readonly ref: string }
    const app = express()
    app.get('/operations/:ref', operationStatus(newOnce(), { scope: () => 'acme' }))
    const server = app.listen(0, '127.0.0.1')
    await new Promise((resolve) => server.once('listening', resolve))
    const { port } = server.address() as { readonly port: number }
    const status = await fetch(`http://127.0.0.1:${port}/operations/${ref}`)
    expect(await status.json()).toEqual({ operation_ref: ref, state: 'completed' })
    server.close()
    first.close()
  })

  test('gives the answer of routes without rules of their own, in each process', async () => {
    const [first, second] = [await serve({ authorize: false }), await serve({ authorize: false })]
    const answer = await first.send('/payouts', 'owner', randomUUID())
    const { ref } = (await answer.json()) as { readonly ref: string }
    expect(await (await second.send(`/operations/${ref}`, 'clerk')).json()).toMatchObject({ result: { status: 201 } })
    first.close()
    second.close()
  })
})

test('I16: a record of an operator’s act names the database’s own user and cannot be changed or removed', async () => {
  const insert = `insert into effectively_once.audit (actor, act, subject, reason, db_user, at)
    values ('somebody', 'discard', 'x', 'y', 'another', 'epoch') returning db_user, session_user::name as own, at > now() - interval '1 hour' as fresh`
  const { rows } = await pool.query(insert)
  expect(rows[0]).toEqual({ db_user: rows[0].own, own: rows[0].own, fresh: true })
  for (const statement of [
    "update effectively_once.audit set actor = 'x'",
    'delete from effectively_once.audit',
    'truncate effectively_once.audit',
  ]) {
    await expect(pool.query(statement)).rejects.toMatchObject({ code: 'EO012' })
  }
})
