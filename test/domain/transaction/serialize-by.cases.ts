/** The claims of `serializeBy` that hold on every store with jobs. Two `once` objects share no memory, as two processes do. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import {
  createOnce,
  type LiveOnce,
  type Operation,
  rejected,
  type SerializeBy,
  type TransactionOptions,
} from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { Latch } from '../../support/http/latch.ts'

export interface Wallets<Tx> {
  readonly here: LiveOnce<Tx>
  readonly there: LiveOnce<Tx>
  /** Counts the player's bets, and adds one. No constraint or conflict would notice two equal counts. */
  bet(tx: Tx, player: string): Promise<number>
  close(): Promise<void>
}

export const operation = (key: string = randomUUID()): Operation => ({ scope: 'bets', key, payload: null })
const upTo = (count: number) => Array.from({ length: count }, (_, n) => n)
export const sorted = (counts: readonly unknown[]): number[] => counts.map(Number).sort((a, b) => a - b)
const PATIENT = { waitMs: 120_000, attemptsMax: 1 } as const

/** Starts a work that keeps its names until the returned function is called. */
export async function holding<Tx>(
  once: LiveOnce<Tx>,
  serializeBy: SerializeBy,
  key?: string,
): Promise<() => Promise<unknown>> {
  const latch = new Latch()
  const running = once.transaction(operation(key), () => latch.wait(), { serializeBy, timeoutMs: 120_000 })
  await Promise.race([latch.reached, running])
  return () => (latch.open(), running)
}

export function serializeByClaims<Tx>(open: () => Promise<Wallets<Tx>>): void {
  let wallets: Wallets<Tx>
  beforeAll(async () => {
    wallets = await open()
  })
  afterAll(() => wallets.close())
  const either = (n: number) => (n % 2 === 0 ? wallets.here : wallets.there)
  const bet = (once: LiveOnce<Tx>, player: string, options?: TransactionOptions, key?: string) =>
    once.transaction(operation(key), ({ tx }) => wallets.bet(tx, player), {
      ...PATIENT,
      serializeBy: player,
      ...options,
    })

  test('in a rush of transactions and steps from two processes, each sees the commits of all before it', async () => {
    const player = randomUUID()
    const step = (once: LiveOnce<Tx>) =>
      once.run(operation(), (op) => op.transaction('bet', ({ tx }) => wallets.bet(tx, player), { serializeBy: player }))
    const outcomes = await Promise.all(upTo(40).map((n) => (n % 5 === 0 ? step(either(n)) : bet(either(n), player))))
    expect(sorted(outcomes.map(({ value }) => value))).toEqual(upTo(40))
  })

  test('works with several names in opposite orders do not deadlock, and exclude those with one of them', async () => {
    const [ann, bob] = [randomUUID(), randomUUID()]
    const lists = [
      [ann, bob],
      [bob, ann, bob],
      [ann, undefined],
    ]
    const outcomes = await Promise.all(upTo(18).map((n) => bet(either(n), ann, { serializeBy: lists[n % 3] })))
    expect(sorted(outcomes.map(({ value }) => value))).toEqual(upTo(18))
  })

  test('400 waiting bets of one player keep no connection from another player', async () => {
    const player = randomUUID()
    const release = await holding(wallets.there, player)
    const stop = new AbortController()
    const first = upTo(5).map(() => bet(wallets.here, player))
    const rest = Promise.allSettled(
      upTo(395).map(() => bet(wallets.here, player, { signal: AbortSignal.any([stop.signal]) })),
    )
    expect((await bet(wallets.here, randomUUID())).value).toBe(0)
    stop.abort('enough')
    expect(await rest).toEqual(upTo(395).map(() => ({ status: 'rejected', reason: 'enough' })))
    await release()
    expect(sorted((await Promise.all(first)).map(({ value }) => value))).toEqual(upTo(5))
  })

  test.for(['here', 'there'] as const)(
    'a wait for a holder %s ends with TOO_BUSY, and leaves the key free',
    async (place) => {
      const [player, key] = [randomUUID(), randomUUID()]
      const release = await holding(wallets[place], player)
      const busy = { code: 'TOO_BUSY', message: expect.stringContaining('serializeBy') }
      await expect(bet(wallets.here, player, { waitMs: 20 }, key)).rejects.toMatchObject(busy)
      const limits = { serializeBy: player, timeoutMs: 100, attemptsMax: 1 }
      const stepping = wallets.here.run(operation(), (op) => op.transaction('bet', () => 0, limits))
      await expect(stepping).rejects.toMatchObject(busy)
      await release()
      expect(await bet(wallets.here, player, {}, key)).toMatchObject({ value: 0, replayed: false })
    },
  )

  test('a repeat is answered while its name is held, and a work without that name runs', async () => {
    const [player, finished, running] = [randomUUID(), randomUUID(), randomUUID()]
    await bet(wallets.here, player, {}, finished)
    const release = await holding(wallets.here, player, running)
    for (const once of [wallets.here, wallets.there]) {
      const unwanted = () => expect.unreachable()
      const replay = await once.transaction(operation(finished), unwanted, { serializeBy: player })
      expect(replay).toMatchObject({ value: 0, replayed: true })
      await expect(bet(once, player, {}, running)).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
    }
    for (const serializeBy of [undefined, null, []]) await bet(wallets.here, player, { serializeBy })
    await release()
  })

  test('a process whose line never empties lets another process have the name', async () => {
    const serializeBy = randomUUID()
    let isServed = false
    const again = async () => {
      while (!isServed) await bet(wallets.here, serializeBy)
    }
    const rush = Promise.all(upTo(8).map(again))
    await bet(wallets.here, serializeBy)
    await bet(wallets.there, serializeBy).finally(() => (isServed = true))
    await rush
  })

  test('a work that throws, rejects or times out frees its names', async () => {
    const serializeBy = randomUUID()
    const run = (work: () => unknown, timeoutMs?: number) =>
      wallets.here.transaction(operation(), work, { ...PATIENT, serializeBy, timeoutMs })
    await expect(run(() => Promise.reject(new Error('no')))).rejects.toThrow('no')
    expect((await run(() => rejected('no'))).state).toBe('rejected')
    await expect(run(() => new Promise(() => {}), 100)).rejects.toThrow()
    for (const n of upTo(2)) expect((await bet(either(n), serializeBy)).value).toBe(n)
  })
}

export interface OnPostgres {
  readonly isolation?: string
  readonly pool?: pg.PoolConfig
  /** Returns the address for the pools. */
  readonly through?: (url: string) => Promise<string>
}

export async function walletsOnPostgres({
  isolation,
  pool,
  through,
}: OnPostgres = {}): Promise<Wallets<pg.PoolClient>> {
  const database = await migratedDatabase()
  const admin = new pg.Client(database.url)
  await admin.connect()
  await admin.query('create table bets (player text)')
  if (isolation)
    await admin.query(`alter database "${admin.database}" set default_transaction_isolation = '${isolation}'`)
  const connectionString = (await through?.(database.url)) ?? database.url
  const [one, two] = [0, 1].map(() => new pg.Pool({ connectionString, max: 4, ...pool })) as [pg.Pool, pg.Pool]
  return {
    here: createOnce({ store: postgres(one), quiet: true }),
    there: createOnce({ store: postgres(two), quiet: true }),
    bet: betOnPostgres,
    async close() {
      const { rows } = await admin.query(
        "select from pg_locks join pg_database on database = oid where locktype = 'advisory' and datname = current_database()",
      )
      await Promise.all([one.end(), two.end(), admin.end()])
      await database.drop()
      expect(rows).toEqual([])
    },
  }
}

export async function betOnPostgres(tx: Pick<pg.PoolClient, 'query'>, player: string): Promise<number> {
  const { rowCount } = await tx.query('select from bets where player = $1', [player])
  await tx.query('insert into bets values ($1)', [player])
  return Number(rowCount)
}
