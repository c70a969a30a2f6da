import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import type { InboxMark, InboxOpenOptions } from '../../../../../src/contracts/store/inbox/inbox-store.ts'
import type { Store } from '../../../../../src/contracts/store/store.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { rawClients } from '../../../../support/raw-client.ts'

const OPTIONS: InboxOpenOptions = { retentionMs: 60_000, idleTimeoutMs: 30_000, marksFirst: false }

let database: Awaited<ReturnType<typeof migratedDatabase>>
beforeAll(async () => {
  database = await migratedDatabase()
})
afterAll(() => database.drop())

const markOf = (): InboxMark => ({
  id: randomUUID(),
  consumer: 'c',
  source: '',
  messageId: randomUUID(),
  fingerprint: new Uint8Array(32),
})

describe.each([{ pipeline: true }, { pipeline: false }])('a pool with $pipeline', (options) => {
  let pool: pg.Pool
  let store: Store<pg.PoolClient>
  let raw: () => pg.PoolClient
  beforeAll(async () => {
    pool = new pg.Pool({ connectionString: database.url, max: 1, ...options })
    raw = rawClients(pool)
    store = postgres(pool)
    await pool.query('create table if not exists work (id text)')
    // The connection has seen a COMMIT answered: from now on endings are counted and not asked for.
    await pool.query('begin; commit')
    const warm = await store.inbox.openGuarded([{ mark: markOf() }], OPTIONS)
    expect(await warm.commit(undefined, [])).toBe('committed')
  })
  afterAll(() => pool.end())

  const open = async () => {
    const mark = markOf()
    return { mark, opened: await store.inbox.openGuarded([{ mark }], OPTIONS) }
  }
  const count = async (id: string): Promise<number> =>
    (await pool.query('select count(*)::int as n from work where id = $1', [id])).rows[0].n

  test('I9: a work that writes and ends nothing commits with its mark', async () => {
    const { mark, opened } = await open()
    await opened.tx.query('insert into work values ($1)', [mark.id])
    expect(await opened.commit(undefined, [])).toBe('committed')
    expect(await count(mark.id)).toBe(1)
    expect(await store.inbox.lookup([mark])).toEqual(['duplicate'])
  })

  test.each(['commit', 'rollback', 'commit; begin', 'rollback and chain'])(
    'I9: a work that gets "%s" past tx and waits for it has ended the transaction',
    async (sql) => {
      const { mark, opened } = await open()
      await opened.tx.query('insert into work values ($1)', [mark.id])
      await raw().query(sql)
      expect(await opened.commit(undefined, [])).toBe('endedByWork')
    },
  )

  test.each(['commit', 'rollback', 'rollback; begin'])(
    'I9: a work that gets "%s" past tx and waits for nothing is never reported as committed',
    async (sql) => {
      const { mark, opened } = await open()
      await opened.tx.query('insert into work values ($1)', [mark.id])
      raw()
        .query(sql)
        .catch(() => {})
      expect(['endedByWork', 'unresolved']).toContain(await opened.commit(undefined, []))
      expect(await store.inbox.lookup([mark])).toEqual([sql.startsWith('commit') ? 'duplicate' : 'new'])
      expect(await count(mark.id)).toBe(sql.startsWith('commit') ? 1 : 0)
    },
  )

  test('I9: going back to a savepoint does not end the transaction', async () => {
    const { mark, opened } = await open()
    await opened.tx.query('savepoint a')
    await opened.tx.query('insert into work values ($1)', [mark.id])
    await opened.tx.query('rollback to savepoint a')
    expect(await opened.commit(undefined, [])).toBe('committed')
    expect(await count(mark.id)).toBe(0)
    expect(await store.inbox.lookup([mark])).toEqual(['duplicate'])
  })
})
