/** Connections that die under postgres.js. */

import { randomUUID } from 'node:crypto'
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { poolOf, postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { tcpProxy } from '../../../../tools/services/tcp-proxy.ts'
import { eventually } from '../../../support/eventually.ts'
import { DRIVERS, type Driver, type Options } from '../../../support/postgres-js.ts'
import { add, failure, notesDatabase, sceneOn } from './scene.ts'

const { url, observer, names } = await notesDatabase()
await observer.query(`
  create function sleep() returns trigger language plpgsql as 'begin perform pg_sleep(60); return null; end';
  create constraint trigger slow after insert on notes initially deferred
    for each row when (new.note_name = 'slow commit') execute function sleep()`)
const SLEEPS = "select from pg_stat_activity where wait_event = 'PgSleep' and datname = current_database()"
const RESET = Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' })
const operation = () => ({ scope: 'notes', key: randomUUID(), payload: null })

/** Ends the sessions of postgres.js that match, as soon as there is one. */
async function kill(condition: string): Promise<void> {
  const text = `select pg_terminate_backend(pid, 60000) from pg_stat_activity
    where datname = current_database() and application_name = 'postgres.js' and ${condition}`
  await eventually('a session is ended', async () => (await observer.query(text)).rowCount !== 0)
}

/** Version 3 without the line by which releases since 3.4.2 report a lost connection to its holder. */
async function silentDriver(): Promise<Driver> {
  const require = createRequire(import.meta.url)
  const folder = await mkdtemp(join(tmpdir(), 'postgres-js-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await cp(join(require.resolve('postgres3'), '../..'), folder, { recursive: true })
  const file = join(folder, 'src/index.js')
  const parts = (await readFile(file, 'utf8')).split('c.onclose && (c.onclose(e), c.onclose = null)')
  expect(parts).toHaveLength(2)
  await writeFile(file, parts.join(''))
  return require(file)
}

test('before 3.4.2 too, a write after a lost connection does not commit on the next session', async () => {
  let closes = 0
  const plain = (await silentDriver())(url, { max: 1, backoff: () => 0, onclose: () => (closes += 1) })
  const { sql, inWork } = sceneOn(plain)
  onTestFinished(() => sql.end())
  let runs = 0
  await inWork(async (tx) => {
    runs += 1
    await add(tx, `first of run ${runs}`)
    if (runs === 1) {
      await kill("state = 'idle in transaction'")
      await eventually('the driver has noticed', () => closes > 0)
      await plain`select 1`
    }
    await add(tx, `second of run ${runs}`)
  })
  expect(await names()).toEqual(['first of run 2', 'second of run 2'])
})

describe.for(Object.entries(DRIVERS))('postgres.js %s', ([, driver]) => {
  /** With one connection, the next caller gets the object of the dead one, and a lost connection stops everything. */
  async function open(options: Options = {}) {
    const proxy = await tcpProxy({ target: { port: Number(new URL(url).port) } })
    const notices: unknown[] = []
    let closes = 0
    const own = { max: 1, backoff: () => 0, onclose: () => (closes += 1), onnotice: (one: object) => notices.push(one) }
    const plain = driver(proxy.through(url), { ...own, ...options })
    const scene = sceneOn(plain)
    onTestFinished(async () => {
      // Without a time-out: it must not wait for a connection that died.
      await scene.sql.end()
      await proxy.close()
    })
    return { ...scene, plain, proxy, notices, closed: () => eventually('the driver has noticed', () => closes > 0) }
  }

  test.for(['sql', 'tx', 'sql.begin', 'sql.reserve'] as const)(
    'after its connection died, a query on %s does not commit on the next session',
    async (way) => {
      const { sql, once, plain, closed } = await open()
      let runs = 0
      const both = async (on: Parameters<typeof add>[0]) => {
        await add(on, `first of run ${runs}`)
        if (runs === 1) {
          await kill("state = 'idle in transaction'")
          await closed()
          await plain`select 1`
        }
        await add(on, `second of run ${runs}`)
      }
      await once.transaction(operation(), async ({ tx }) => {
        runs += 1
        if (way === 'sql.begin') return await sql.begin(both)
        if (way !== 'sql.reserve') return await both(way === 'tx' ? tx : sql)
        const reserved = await sql.reserve()
        return await both(reserved).finally(() => reserved.release())
      })
      expect(await names()).toEqual(['first of run 2', 'second of run 2'])
    },
  )

  test('a connection that dies before the first query of its work is noticed', async () => {
    const { sql, inWork, closed } = await open()
    let runs = 0
    await inWork(async () => {
      runs += 1
      if (runs === 1) await kill('true').then(closed)
      await add(sql, `run ${runs}`)
    })
    expect(await names()).toEqual(['run 2'])
  })

  test('sessions that are killed during a query cost no connection of the pool, and no caller that waits', async () => {
    const { sql, inWork } = await open()
    for (const round of ['a', 'b', 'c']) {
      let runs = 0
      const killed = inWork(async () => {
        runs += 1
        await add(sql, `${round} killed`)
        if (runs === 1) await Promise.all([sql`select pg_sleep(60)`, add(sql, 'never')])
      })
      await Promise.all([killed, inWork(() => add(sql, `${round} waiting`)), kill("wait_event = 'PgSleep'")])
    }
    expect(await names()).toEqual(['a', 'b', 'c'].flatMap((round) => [`${round} killed`, `${round} waiting`]))
  })

  test.for([
    ['answer to COMMIT', 'swallow', 1],
    ['COMMIT', 'cutAt', 2],
  ] as const)('a lost %s leaves one write', async ([, fault, expectedRuns]) => {
    const { sql, once, proxy } = await open({ prepare: false })
    let runs = 0
    const outcome = await once.transaction(operation(), async () => {
      runs += 1
      await add(sql, `run ${runs}`)
      if (runs > 1) return
      const armed = proxy[fault]((packet) => /commit *\0/.test(packet.toString('latin1')))
      void armed.met.then(() => armed.disarm())
    })
    expect({ runs, outcome }).toMatchObject({ runs: expectedRuns, outcome: { state: 'succeeded' } })
    expect(await names()).toEqual([`run ${expectedRuns}`])
  })

  test('a connection that is reset at any packet of a work leaves its writes once, and its caller succeeds', async () => {
    const { sql, once, proxy } = await open()
    const call = (key: string) =>
      once.transaction({ scope: randomUUID(), key, payload: null }, async ({ tx }) => {
        await add(sql, `${key} alone`)
        await sql.begin((inner) => add(inner, `${key} inner`))
        await add(tx, `${key} tx`)
      })
    for (let at = 1, isMet = true; isMet; at++) {
      await call('prepares')
      await observer.query('delete from notes')
      let packets = 0
      const fault = proxy.cutAt(() => ++packets === at)
      await call('a')
      fault.disarm()
      isMet = fault.count > 0
      expect(await names()).toEqual(['a alone', 'a inner', 'a tx'])
    }
  })

  test('a session that is ended during its COMMIT costs no connection, and the work runs again', async () => {
    const { inWork } = await open()
    let runs = 0
    const work = inWork((tx) => add(tx, ++runs === 1 ? 'slow commit' : 'second run'))
    await Promise.all([work, kill("wait_event = 'PgSleep'")])
    expect(await names()).toEqual(['second run'])
  })

  test('a connection that is reset as its work returns can be opened again', async () => {
    const { sql, inWork, proxy } = await open()
    let runs = 0
    await inWork(async () => {
      runs += 1
      await add(sql, `run ${runs}`)
      // The next turn of the event loop reads the reset, and then sends the COMMIT.
      await new Promise(setImmediate)
      if (runs === 1) proxy.cut()
    })
    expect(await names()).toEqual(['run 2'])
  })

  test('a caller that waits behind a plain query whose session is ended costs no connection', async () => {
    const { sql, plain, inWork } = await open()
    await plain`select 1`
    const slow = plain`select pg_sleep(60)`.catch(() => {})
    await eventually('the query runs', async () => (await observer.query(SLEEPS)).rowCount === 1)
    // Version 3 has put the caller on that connection, and version 4 gives it the next one.
    const waiting = poolOf(sql)
      .query({ text: 'select 1' })
      .catch(() => {})
    await Promise.all([slow, waiting, kill("wait_event = 'PgSleep'")])
    await inWork(() => add(sql, 'a'))
    expect(await names()).toEqual(['a'])
  })

  test.for([
    ['fell silent', 'a transaction'],
    ['are reset at their next use', 'a transaction'],
    ['are reset at their next use', 'a statement'],
  ])('connections that %s together cost at most one call: %s', async ([fault, kind]) => {
    const sockets: Socket[] = []
    const socket = async (): Promise<Socket> => {
      const made = connect(proxy.port, '127.0.0.1')
      sockets.push(made)
      await new Promise((resolve) => made.once('connect', resolve))
      return made
    }
    const { sql, plain, proxy } = await open({ max: 6, socket } as Options)
    const store = postgresJs(sql, {
      answerTimeoutMs: fault === 'fell silent' ? 2_000 : 20_000,
      acquireTimeoutMs: 60_000,
    })
    const once = createOnce({ store, quiet: true })
    await plain`select 1`
    for (const reserved of await Promise.all(Array.from({ length: 6 }, () => plain.reserve()))) reserved.release()
    if (fault === 'fell silent') proxy.silence()
    else for (const old of sockets) old.write = () => !old.destroy(RESET)
    const call = (): Promise<unknown> =>
      kind === 'a statement'
        ? store.jobs.history(randomUUID())
        : once.transaction(operation(), ({ now }) => now().then(() => null), { attemptsMax: 1 })
    await call().catch(() => {})
    await Promise.all(Array.from({ length: 5 }, call))
  })

  test('a work beyond its time limit loses its connection, and its later query is refused', async () => {
    const { sql, once, inWork } = await open()
    let go = () => {}
    let late: Promise<void> | undefined
    const work = () => {
      late = add(sql, 'early').then(() => new Promise<void>((resolve) => (go = resolve)).then(() => add(sql, 'late')))
      return late
    }
    await inWork(() => add(sql, 'before'))
    await expect(once.transaction(operation(), work, { timeoutMs: 1_000 })).rejects.toThrow()
    await inWork(() => add(sql, 'next'))
    go()
    await expect(late).rejects.toThrow()
    expect(await names()).toEqual(['before', 'next'])
  })

  test("the driver's own sql.end() does not wait for a query whose connection was cut", async () => {
    const { sql, plain, once, proxy, closed } = await open({ max: 2 })
    const work = async () => {
      const fault = proxy.swallow('never answered')
      await sql`select 'never answered'`.catch(() => {})
      fault.disarm()
      throw failure
    }
    await expect(once.transaction(operation(), work, { attemptsMax: 1 })).rejects.toThrow()
    await closed()
    await plain.end()
  })

  test('a work commits if sql.end() is called during it, and a later call names the cause', async () => {
    const { sql, inWork } = await open()
    await inWork(async () => {
      await add(sql, 'before')
      void sql.end()
      await add(sql, 'after')
    })
    await sql.end()
    await expect(inWork(() => add(sql, 'late'))).rejects.toThrow('Call `sql.end()` last')
    expect(await names()).toEqual(['after', 'before'])
  })

  test('an outdated prepared query that is in flight at a rollback is not sent again after it', async () => {
    const { sql, inWork } = await open()
    const insert = (on: Parameters<typeof add>[0], name: string) =>
      (on as typeof sql)`insert into notes values (${name}) returning *`
    await inWork((tx) => insert(tx, 'a'))
    await observer.query('alter table notes add added int')
    onTestFinished(async () => void (await observer.query('alter table notes drop added')))
    const work = async (tx: Parameters<typeof add>[0]) => {
      await add(tx, 'b')
      insert(tx, 'alone').catch(() => {})
      await new Promise((resolve) => process.nextTick(resolve))
      throw failure
    }
    await expect(inWork(work)).rejects.toBe(failure)
    await sql`select 1`
    expect(await names()).toEqual(['a'])
  })

  test('a duplicate that sends no query makes the driver print no warning', async () => {
    const { once, notices } = await open()
    const same = operation()
    await once.transaction(same, () => 1)
    expect(await once.transaction(same, () => 2)).toMatchObject({ replayed: true, value: 1 })
    expect(notices).toEqual([])
  })

  test('a server that refuses connections is named, and the pool recovers', async () => {
    const { sql, inWork, proxy } = await open()
    proxy.refuse()
    const refused = { code: 'STORE_UNAVAILABLE', message: expect.stringContaining(`127.0.0.1:${proxy.port}`) }
    await expect(inWork(() => add(sql, 'a'))).rejects.toMatchObject(refused)
    await proxy.pass()
    await inWork(() => add(sql, 'b'))
    expect(await names()).toEqual(['b'])
  })
})
