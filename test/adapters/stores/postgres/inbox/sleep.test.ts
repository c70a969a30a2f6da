/** Rows sleep behind an earlier row of their key. However that row leaves, the next one can be claimed. */
import { randomBytes, randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { statements } from '../../../../../src/adapters/stores/postgres/inbox/waiting.sql.ts'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import type { ClaimedWaiting, InboxStore, NewWaiting } from '../../../../../src/contracts/store/inbox/inbox-store.ts'
import {
  ACT,
  deliveryOf,
  markOf,
  OPTIONS,
  quarantineOf,
  single,
  waitingOf,
} from '../../../../../tools/conformance/store/inbox-setup.ts'
import { type Database, migratedDatabase } from '../../../../support/database.ts'
import { eventually } from '../../../../support/eventually.ts'

const TABLE = 'effectively_once.inbox_waiting'
const waiting = statements('effectively_once')

let database: Database
let pool: pg.Pool
let inbox: InboxStore<pg.PoolClient>

beforeAll(async () => {
  database = await migratedDatabase()
  pool = new pg.Pool({ connectionString: database.url })
  inbox = postgres(pool).inbox
})

afterAll(async () => {
  await pool.end()
  await database.drop()
})

async function session(first: string): Promise<pg.Client> {
  const client = new pg.Client(database.url)
  await client.connect()
  onTestFinished(() => client.end())
  await client.query(first)
  return client
}

const namesOf = (rows: readonly ClaimedWaiting[]) => rows.map(({ mark }) => mark.messageId)

/** One key of a consumer of its own. Its messages have letters for ids. */
function newKey() {
  const consumer = randomUUID()
  const options = { consumer, owner: randomUUID(), limit: 10, leaseMs: 600_000, headsOnly: true, except: [] }
  const rows = new Map<string, NewWaiting>()
  const delivery = deliveryOf({ orderingKey: 'k' })
  const row = (messageId: string): NewWaiting => {
    const mark = markOf('a', { consumer, messageId })
    const made = rows.get(messageId) ?? waitingOf(mark, { delivery, reason: 'behind', attempts: 0 })
    rows.set(messageId, made)
    return made
  }
  const claim = async () => (await inbox.claimDue(options)).claimed
  return {
    options,
    row,
    claim,
    /** Stores each word with one statement. */
    async store(words: string) {
      for (const word of words.split(' ')) await inbox.wait(Array.from(word, row))
    },
    /** A claim that passes over the first message, as one does while that message pauses. */
    look: (first = 'a') => ({ ...options, except: [row(first).mark.id] }),
    async asleep(): Promise<string> {
      const query = `select message_id from ${TABLE} where consumer = $1 and due_at <= 'epoch' order by seq`
      return (await pool.query(query, [consumer])).rows.map((one) => one.message_id).join('')
    },
    async drain(): Promise<string> {
      let order = ''
      for (let claimed = await claim(); claimed.length > 0; claimed = await claim()) {
        order += single(namesOf(claimed))
        await inbox.discard(single(claimed).claim)
      }
      return order
    },
  }
}

async function begin({ mark, claim }: ClaimedWaiting, isolation?: 'repeatable read' | 'serializable') {
  const open = await inbox.openGuarded([{ mark, claim, stopKey: 'k' }], { ...OPTIONS, isolation })
  expect(await open.ask()).toEqual(['new'])
  return open
}

const remove = (id: string) => ({ text: `delete from ${TABLE} where id = $1`, values: [id] })

describe.each(['abc', 'a b c'])('messages that are stored as "%s"', (words) => {
  test.each<[string, (head: ClaimedWaiting) => Promise<unknown>]>([
    ['a commit', async (head) => (await begin(head)).commit(undefined, [])],
    ['a serializable commit', async (head) => (await begin(head, 'serializable')).commit(undefined, [])],
    ['a discard', ({ claim }) => inbox.discard(claim)],
    ['a quarantine', ({ claim }) => inbox.quarantineClaimed(claim, { reason: 'exhausted' })],
    ['any other delete', ({ claim }) => pool.query(remove(claim.id))],
  ])('sleep, and go on in order after %s', async (_name, leave) => {
    const key = newKey()
    await key.store(words)
    const head = single(await key.claim())
    expect(await key.asleep()).toBe('bc')
    expect(await key.claim()).toEqual([])
    await leave(head)
    expect(await key.asleep()).toBe('c')
    expect(await key.drain()).toBe('bc')
  })

  test('go on if a sleeping one is deleted', async () => {
    const key = newKey()
    await key.store(`${words} d`)
    await inbox.claimDue(key.look())
    await pool.query(remove(key.row('b').mark.id))
    expect(await key.drain()).toBe('acd')
  })

  test('are listed as due, and are claimed by a consumer that does not stop keys', async () => {
    const key = newKey()
    await key.store(words)
    await inbox.claimDue(key.look())
    const [, ...asleep] = await inbox.listWaiting(key.options)
    expect(asleep.map(({ dueAt }) => dueAt)).toEqual(asleep.map(({ createdAt }) => createdAt))
    expect(namesOf((await inbox.claimDue({ ...key.options, headsOnly: false })).claimed)).toEqual(['a', 'b', 'c'])
  })
})

test('a row does not sleep behind a message that was stored before', async () => {
  const key = newKey()
  await key.store('a abc')
  expect(await key.asleep()).toBe('c')
  await key.store('dede')
  expect(await key.drain()).toBe('abcde')
})

test('a woken row runs before later rows of other keys', async () => {
  const key = newKey()
  await key.store('ab')
  const head = single(await key.claim())
  await inbox.wait([{ ...key.row('x'), delivery: deliveryOf() }])
  await pool.query(`update ${TABLE} set due_at = due_at + interval '1 microsecond' where message_id = 'x'`)
  await inbox.discard(head.claim)
  expect(namesOf((await inbox.claimDue({ ...key.options, limit: 1 })).claimed)).toEqual(['b'])
})

test('the undo of a redrive wakes the row behind it', async () => {
  const key = newKey()
  await inbox.quarantine([quarantineOf(key.row('a').mark, { delivery: key.row('a').delivery })])
  const { id } = single(await inbox.listQuarantine(key.options))
  await inbox.redrive([id], { ...ACT, override: false })
  await key.store('b')
  await inbox.claimDue(key.look())
  expect(await key.asleep()).toBe('b')
  await pool.query("select effectively_once.undo_message('inbox.redrive', $1, 600000, 'ann', 'wrong id')", [id])
  expect(await key.drain()).toBe('b')
})

test('a row that commits late, between two others, leaves the later one its waker', async () => {
  const key = newKey()
  await key.store('a')
  const late = await session('begin')
  await late.query(
    `insert into ${TABLE} (id, consumer, source, message_id, fingerprint, reason, due_at, queue, topic, ordering_key, transport, body)
     values (gen_random_uuid(), $1, '', 'b', '', 'behind', now(), 'q', 't', 'k', '{}', '')`,
    [key.options.consumer],
  )
  await key.store('c')
  await inbox.claimDue(key.look())
  await late.query('commit')
  await inbox.claimDue(key.look())
  expect(await key.drain()).toBe('abc')
})

test('rows that get new numbers after a move keep their order, and none sleeps on', async () => {
  const key = newKey()
  await key.store('b c a')
  await pool.query(`update ${TABLE} set created_at = created_at - interval '1 hour' where id = $1`, [
    key.row('a').mark.id,
  ])
  await pool.query(`delete from ${TABLE} where consumer <> $1`, [key.options.consumer])
  await inbox.claimDue(key.look('b'))
  expect(await key.asleep()).toBe('ca')
  await pool.query(`select effectively_once.renumber('inbox_waiting', max(seq)) from ${TABLE}`)
  expect(await key.drain()).toBe('abc')
})

describe('a delete and a claim at the same time', () => {
  const lookOf = (key: ReturnType<typeof newKey>) =>
    waiting.claimDue({ ...key.look(), types: null, sleepMax: 10, lowWaterMarkMs: null, held: null })

  test('no row falls asleep behind a row that is being deleted', async () => {
    const key = newKey()
    await key.store('a b')
    const deleting = await session('begin')
    await deleting.query(remove(key.row('a').mark.id))
    await inbox.claimDue(key.look())
    await deleting.query('commit')
    expect(await key.drain()).toBe('b')
  })

  test('a delete that has waited for the claim wakes the row', async () => {
    const key = newKey()
    await key.store('a b')
    const claiming = await session('begin')
    await claiming.query(lookOf(key))
    const deleted = pool.query(remove(key.row('a').mark.id))
    const waits = "select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'"
    await eventually('the delete waits', async () => (await pool.query(waits)).rowCount === 1)
    await claiming.query('commit')
    await deleted
    expect(await key.drain()).toBe('b')
  })

  test('a delete whose snapshot lacks the sleeping row fails', async () => {
    const key = newKey()
    await key.store('a')
    const deleting = await session('begin isolation level repeatable read; select')
    await key.store('b')
    await inbox.claimDue(key.look())
    await expect(deleting.query(remove(key.row('a').mark.id))).rejects.toMatchObject({ code: '40001' })
  })

  test.each(['a', 'ab'])('rows that arrive behind "%s" do not fail a handler at repeatable read', async (word) => {
    const key = newKey()
    await key.store(word)
    const open = await begin(single(await key.claim()), 'repeatable read')
    await key.store('c d e')
    expect(await key.claim()).toEqual([])
    expect(await open.commit(undefined, [])).toBe('committed')
    expect(await key.drain()).toBe(`${word.slice(1)}cde`)
  })
})

test.each([
  ['a consumer', { headsOnly: false, types: ['new'] }],
  ['a consumer of all types', {}],
  ['a listener', { checks: true, types: ['old', 'new'] }],
])('messages without a handler sleep, until %s has one', async (_name, handling) => {
  const key = newKey()
  const { options } = key
  const row = (messageId: string, type: string, reason: NewWaiting['reason']) =>
    waitingOf(markOf('a', { consumer: options.consumer, messageId }), { delivery: deliveryOf({ type }), reason })
  const lacking = { ...options, ...handling, types: ['old'] }
  const tooLong = randomBytes(3_000).toString('hex')
  await inbox.wait([row('a', 'new', 'no-handler'), row('b', 'new', 'failed'), row('c', tooLong, 'no-handler')])
  await inbox.postpone(single((await inbox.claimDue(lacking)).claimed).claim, { reason: 'no-handler', dueInMs: 0 })
  expect([(await inbox.claimDue(lacking)).claimed, await key.asleep()]).toEqual([[], 'ab'])
  const { claimed } = await inbox.claimDue({ ...options, ...handling })
  expect(namesOf(claimed)).toEqual('types' in handling ? ['a', 'b'] : ['a', 'b', 'c'])
})

test('I5: a serializable run whose claim was taken over or removed commits nothing', async () => {
  const key = newKey()
  await key.store('a')
  const head = single(await key.claim())
  const commit = async () => (await begin(head, 'serializable')).commit(undefined, [])
  await pool.query(`update ${TABLE} set attempts = attempts + 1 where id = $1`, [head.claim.id])
  expect(await commit()).toBe('fenced')
  await pool.query(remove(head.claim.id))
  expect(await commit()).toBe('fenced')
})
