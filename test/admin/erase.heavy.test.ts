/** `once.admin.erase` and its command: what a late retry gets, what is left, and how messages are matched. */
import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import { matchesStored } from '../../src/fingerprint/stored.ts'
import {
  createOnce,
  fingerprint,
  found,
  type LiveOnce,
  type MessageMatch,
  notApplied,
  unprocessable,
} from '../../src/index.ts'
import { run } from '../../tools/cli/run.ts'
import { memoryBroker } from '../../tools/memory/broker/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { ACT, drained, KEYS, post, useShop } from '../support/scenes/encrypted-shop.ts'

const shop = useShop()
const named = (key: string) => ({ scope: 'acme', key, payload: { cents: 1 } })
const ERASED = { code: 'ERASED', status: 410, retryable: false, safeNewKey: false }

const NEAR_MISSES = [
  { field: 'buyers.id', value: 4 },
  { field: 'buyers', value: 42 },
]

const inDoubt = (once: LiveOnce<unknown>, key: string) =>
  once.run(named(key), (op) =>
    op.effect('charge', { request: 1, delivery: 'at-most-once', call: () => Promise.reject(new Error('lost')) }),
  )

describe.each([
  ['PostgreSQL', () => shop.app() as LiveOnce<unknown>],
  ['PostgreSQL with encryption', () => shop.app({ ...KEYS, refusePlain: true }) as LiveOnce<unknown>],
  ['memory with encryption', () => createOnce({ store: memory(), encryption: KEYS, quiet: true }) as LiveOnce<unknown>],
])('on %s', (store, open) => {
  test('I1: a late retry gets ERASED at every entry point, also with another payload, and does not run', async () => {
    const once = open()
    let runs = 0
    const work = () => ++runs
    const kind = once.define('pay', { handler: work })
    const calls = [
      () => once.transaction(named('transaction'), work),
      () => once.run(named('run'), work),
      () => kind.run(named('job')),
    ]
    const routes = (['atomic', 'run'] as const).map((mode) => {
      const options = { scope: () => 'acme', operation: `POST /${mode}`, mode: mode as 'run' }
      return () => idempotency(once, options, () => Response.json(work()))(post('k', {}))
    })
    for (const call of [...calls, ...routes]) await call()
    expect(await once.admin.erase({ scope: 'acme' }, { ...ACT, batchRows: 2 })).toMatchObject({
      operations: 5,
      complete: true,
    })
    const other = () => once.transaction({ ...named('transaction'), payload: 2 }, work, { optimistic: false })
    const before = runs
    for (const call of [() => kind.start(named('job')), ...calls.slice(1)])
      await expect(call()).rejects.toMatchObject(ERASED)
    for (const route of routes) {
      const response = await route()
      expect([response.status, await response.json()]).toMatchObject([410, { code: 'ERASED', safe_new_key: false }])
    }
    expect(runs).toBe(before)
    // Code before the first statement may run, and nothing of it commits (I4).
    for (const call of [calls[0], other]) await expect(call?.()).rejects.toMatchObject(ERASED)
  })

  test('I13: erase says what it left and why, and takes it after it has ended', async () => {
    const once = open()
    const erase = () => once.admin.erase({ scope: 'acme' }, ACT)
    const reference = { scope: 'acme', key: 'k' }
    await inDoubt(once, 'k').catch(() => {})
    const { id, steps } = (await once.admin.show(reference)) ?? {}
    const leftAs = (reason: string) => ({ operations: 0, left: [{ of: 'operation', id, reason }], complete: false })
    expect(await erase()).toMatchObject(leftAs('unknown'))
    await once.admin.resolve({ ...reference, wholeOperation: true }, notApplied(), ACT)
    expect(await erase()).toMatchObject(leftAs('provisional'))
    await expect(inDoubt(once, 'k')).rejects.toMatchObject({ code: 'NOT_APPLIED' })
    const call = { providerKey: steps?.[0]?.providerKey ?? '' }
    expect(await once.admin.resolve(call, found(1), ACT)).toBe('unaccounted')
    expect(await erase()).toMatchObject(leftAs('unaccounted'))
    await once.admin.accountFor(call, ACT)
    expect(await erase()).toMatchObject({ operations: 1, complete: true })
    await expect(inDoubt(once, 'k')).rejects.toMatchObject({ code: 'NOT_APPLIED' })
  })

  test('T7: the job that a handler has added is listed after its message is gone', async () => {
    const once = open()
    const broker = memoryBroker()
    broker.queue('payments', { topics: ['paid'] })
    const mail = once.define('mail', { key: (to: string) => to, handler: () => null })
    await once.transaction(named('k'), async ({ outbox }) => {
      for (const id of [42, 43])
        await outbox.add({
          topic: 'paid',
          orderingKey: `customer-${id}`,
          headers: { customer: `${id}` },
          payload: { id },
        })
    })
    await drained(once.relay({ broker }))
    const source = broker.source('payments')
    await drained(once.consumer({ name: 'mails', source, handle: ({ message }) => mail.add(`${message.orderingKey}`) }))
    const left = async (messages: MessageMatch) =>
      (await once.admin.erase({ messages }, ACT)).left.map(({ id, reason }) => [id, reason])
    const { id } = (await once.admin.show(mail.job('customer-42'))) ?? {}
    expect(await left({ orderingKey: 'customer-42' })).toEqual([[id, 'caused']])
    expect(await left({ header: 'Customer', value: 42 })).toEqual([[id, 'caused']])
    expect(await left({ header: 'customer', value: 4 })).toEqual([])
    expect((await left({ field: 'id', value: 42 })).map(([one]) => one)).toContain(id)
  })

  test.each<[MessageMatch, number]>([
    [{ orderingKey: 'customer-42' }, 1],
    [{ header: 'Customer', value: 42 }, 1],
    [{ field: 'buyers.id', value: '42' }, 1],
    ...(store.startsWith('memory') ? NEAR_MISSES.map((match): [MessageMatch, number] => [match, 0]) : []),
  ])('T7: %j matches %i message in each place', async (messages, count) => {
    const once = open()
    const broker = memoryBroker()
    broker.queue('payments', { topics: ['paid'] })
    const erase = async (dryRun = false) => {
      const report = await once.admin.erase({ messages }, { ...ACT, dryRun, batchRows: 1 })
      return [report.messages, ...report.left.map(({ of, reason }) => `${of} ${reason}`)]
    }
    const consumed = (type: string) =>
      drained(
        once.consumer({
          name: 'billing',
          source: broker.source('payments'),
          handlers: { [type]: () => Promise.reject(unprocessable('no')) },
        }),
      )
    await once.transaction(named('k'), async ({ outbox }) => {
      for (const id of [42, 43]) {
        const payload = { buyers: [{ id: 7 }, { id }] }
        await outbox.add({ topic: 'paid', orderingKey: `customer-${id}`, headers: { customer: String(id) }, payload })
      }
    })
    const expected = (erased: number, ...left: string[]) => (count === 0 ? [0] : [erased, ...left])
    expect(await erase()).toEqual(expected(0, 'outbox unpublished'))
    await drained(once.relay({ broker, history: true }))
    await consumed('other')
    expect(await erase(true)).toEqual(expected(1, 'inbox waiting'))
    await consumed('paid')
    expect(await erase()).toEqual(expected(1, 'inbox quarantined'))
    const inbox = (await once.admin.quarantined()).inbox.map(({ id }) => id)
    await once.admin.discardMessages({ inbox }, ACT)
    expect([await erase(), await erase()]).toEqual([expected(1), [0]])
    const undone = await Promise.all(inbox.map((id) => once.admin.undo({ discard: { inbox: id } }, ACT)))
    expect(undone.filter((answer) => answer === 'undone')).toHaveLength(2 - count)
  })
})

test('I1: an erased record expires as before, and earlier releases cannot compare or read it', async () => {
  const once = shop.app()
  await once.transaction(named('k'), () => 1)
  const read = async () => (await shop.pool.query('select * from effectively_once.operation')).rows[0]
  const before = await read()
  await once.admin.erase({ scope: 'acme', key: 'k' }, ACT)
  const after = await read()
  expect(after).toMatchObject({ id: before.id, state: 'succeeded', expires_at: before.expires_at })
  // Unchanged since 5e9edd9: without a key id, `unreadable` is RESULT_UNAVAILABLE, which no caller retries.
  const stored = { value: after.fingerprint, keyId: after.fingerprint_key }
  expect([matchesStored(fingerprint({ cents: 1 }), stored, undefined), stored.keyId]).toEqual(['unreadable', null])
})

test('erase does not wait for a locked row, and reports it', async () => {
  const once = shop.app()
  await once.transaction(named('k'), () => 1)
  const client = await shop.pool.connect()
  await client.query('begin; select from effectively_once.operation for update')
  const report = await once.admin.erase({ scope: 'acme' }, ACT)
  await client.query('rollback')
  client.release()
  expect(report).toMatchObject({ operations: 0, left: [{ reason: 'busy' }], complete: false })
})

test('erase finds messages in every part of a history with gaps, and in compressed bodies', async () => {
  await shop.pool.query(`
    insert into effectively_once.outbox_history (lane, seq, id, topic, payload, encoding, content_type, headers, created_at)
    select 0, n, gen_random_uuid(), 'paid', json_build_object('id', n % 100, 'text', repeat('x', 1000))::text, 'text',
      'application/json', '{}', now()
    from generate_series(1, 2000) n;
    delete from effectively_once.outbox_history where seq between 201 and 1500`)
  await shop.pool.query(
    `insert into effectively_once.inbox_waiting (id, consumer, source, message_id, fingerprint, reason, due_at, queue, topic, transport, body)
     values (gen_random_uuid(), 'billing', '', 'm-1', '', 'failed', now(), 'q', 't', $1, $2)`,
    [JSON.stringify({ headers: { $: 'object', v: [] }, contentEncoding: 'gzip' }), gzipSync('{"id":42}')],
  )
  const report = await shop.app().admin.erase({ messages: { field: 'id', value: 42 } }, { ...ACT, batchRows: 50 })
  expect(report).toMatchObject({ messages: 7, left: [{ of: 'inbox', id: 'm-1', reason: 'waiting' }] })
})

test('erase finds a message by its UUID in the form in which the sender gave it', async () => {
  const [once, id] = [shop.app(), 'ABCDEF01-2345-4678-9ABC-DEF012345678']
  await once.transaction(named('k-1'), ({ outbox }) => outbox.add({ id, topic: 'paid', payload: 1 }))
  const { left } = await once.admin.erase({ messages: { messageId: id } }, ACT)
  expect(left).toMatchObject([{ of: 'outbox', id: id.toLowerCase(), reason: 'unpublished' }])
})

test('erase refuses a reference that would match more or less than was meant, and stops at a signal', async () => {
  const once = shop.app()
  await once.transaction(named('k'), () => 1)
  const wrong = [
    {},
    { scope: '' },
    { scope: [] },
    { key: 'k' },
    { tenant: 'acme' },
    { messages: [] },
    { messages: { header: 'a' } },
  ]
  for (const reference of wrong) await expect(once.admin.erase(reference as never, ACT)).rejects.toThrow(TypeError)
  await expect(once.admin.erase({ scope: 'acme', key: undefined }, ACT)).rejects.toThrow('has no key')
  await expect(once.admin.erase({ scope: 'acme' }, { actor: 'ann' } as never)).rejects.toThrow('reason is required')
  const stopped = await once.admin.erase({ scope: 'acme' }, { ...ACT, signal: AbortSignal.abort() })
  expect(stopped).toMatchObject({ operations: 0, complete: false })
})

test('I16: the command erases, is audited, and fails while something is left', async () => {
  const once = shop.app()
  await once.transaction({ ...named('k'), scope: ['tenant', '42', 'pay'] }, ({ outbox }) =>
    outbox.add({ topic: 'paid', payload: { customer: 'a=b' } }),
  )
  const cli = async (...words: string[]) => {
    const lines: string[] = []
    const print = (line: string) => lines.push(line)
    const io = {
      cwd: process.cwd(),
      env: { DATABASE_URL: shop.url },
      out: print,
      err: print,
      signal: new AbortController().signal,
    }
    return [await run(['erase', ...words, '--actor', 'ann', '--reason', 'ticket 8'], '0', io), lines.join('\n')]
  }
  const scope = ['--scope', '["tenant",42]']
  expect(await cli()).toEqual([2, expect.stringContaining('erase needs --scope')])
  expect(await cli(...scope, '--dry-run')).toEqual([
    0,
    expect.stringMatching(/^would erase 1 operations.*\nNo message was looked at/),
  ])
  expect(await cli(...scope, '--field', 'customer=a=b')).toEqual([
    1,
    expect.stringMatching(/^erased 1 operations and 0 messages\n[\s\S]*unpublished +wait until a relay/),
  ])
  const { rows } = await shop.pool.query(
    "select act, subject, actor from effectively_once.audit where reason = 'ticket 8'",
  )
  expect(rows).toEqual([{ act: 'operation.erase', subject: '["tenant","42"]', actor: 'ann' }])
})
