/** Statements in every form of pg, each behind a savepoint whose answer the driver must not see. */
import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import Cursor from 'pg-cursor'
import { expect } from 'vitest'
import type { LiveOnce } from '../../../../../src/index.ts'

type Form = (client: pg.PoolClient, n: number) => Promise<unknown>

const FORMS: readonly Form[] = [
  async (client, n) => expect((await client.query(`select ${n} as n`)).rows).toEqual([{ n }]),
  (client, n) =>
    expect(client.query({ name: 'named', text: 'select $1::int as n', values: [n] })).resolves.toMatchObject({
      command: 'SELECT',
      rows: [{ n }],
    }),
  (client, n) =>
    expect(client.query(`select 0 as n; select ${n} as n`)).resolves.toMatchObject([
      { rows: [{ n: 0 }] },
      { rows: [{ n }] },
    ]),
  (client) => expect(client.query('')).resolves.toMatchObject({ command: null }),
  (client, n) =>
    expect(
      new Promise((resolve) => client.query('select $1::int as n', [n], (error, result) => resolve(error ?? result))),
    ).resolves.toMatchObject({ rows: [{ n }] }),
  (client, n) => expect(client.query('select $1::int', [`bad ${n}`])).rejects.toThrow(`"bad ${n}"`),
  // The driver refuses this one, so the savepoint travels alone.
  (client) => expect(client.query({ text: 'select $1', values: 'no list' as never })).rejects.toThrow('array'),
  async (client, n) => {
    const cursor = client.query(new Cursor('select generate_series($1::int, 999) as n', [n]))
    expect([await cursor.read(1), await cursor.read(1)]).toEqual([[{ n }], [{ n: n + 1 }]])
    await cursor.close()
  },
  (client, n) => expect(client.query(new Cursor('select $1::int', [`bad ${n}`])).read(1)).rejects.toThrow(`"bad ${n}"`),
  // Either end is right. Its late answer must not reach the next statement.
  (client) =>
    client.query({ text: 'select -1 as n from pg_sleep(0.005)', query_timeout: 1 } as pg.QueryConfig).then(
      ({ rows }) => expect(rows).toEqual([{ n: -1 }]),
      (error: Error) => expect(error.message).toBe('Query read timeout'),
    ),
]

/** Sends each form after each other one. The writes in between must all commit. */
export async function expectOwnAnswers<Tx>(once: LiveOnce<Tx>, pool: pg.Pool): Promise<void> {
  await pool.query('create table pairs (n int)')
  let n = 0
  for (const first of FORMS) {
    await once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, async () => {
      const client = await pool.connect()
      for (const second of FORMS) {
        await first(client, ++n)
        await second(client, ++n)
        expect((await client.query('insert into pairs values ($1) returning n', [n])).rows).toEqual([{ n }])
      }
      client.release()
    })
  }
  expect((await pool.query('select from pairs')).rowCount).toBe(FORMS.length ** 2)
}
