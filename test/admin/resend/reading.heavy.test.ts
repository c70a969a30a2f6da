/** Reading stored data is audited. Names `sharedMongo` through ./scene.ts. */
import { randomUUID } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { ACT, type App, appOn, audited, cli, KEYS, onPostgres, PLACES } from './scene.ts'

/** Sends two contents under one id, and waits until the second is in quarantine. */
async function mismatch({ once, admin, broker, add, relayed }: App, second: unknown, handle = () => {}) {
  const id = randomUUID()
  const consumer = once.consumer({ name: 'billing', source: broker.source('billing'), concurrency: 1, handle })
  for (const payload of [{ amount: 5, card: 'visa' }, second]) {
    await add({ id, topic: 'paid', payload, headers: { tenant: 'acme' } })
    await relayed()
  }
  await consumer.start()
  await eventually('a mismatch', async () => (await admin.quarantined()).inbox.length === 1)
  await consumer.stop()
  return { id, entryId: (await admin.quarantined()).inbox[0]?.id ?? '' }
}

const OTHER = { amount: 7, card: 'visa' }

describe.each(Object.entries(PLACES))('%s', (name, open) => {
  const role = ({ url }: { url: string }) => (name === 'MongoDB' ? 'anonymous' : new URL(url).username)

  test('a mismatch shows its body, its headers and the field that differs from the history', async () => {
    const place = await open()
    const app = appOn(place)
    const { id, entryId } = await mismatch(app, OTHER)
    const content = { body: JSON.stringify(OTHER), headers: { tenant: 'acme' }, difference: { paths: ['amount'] } }
    expect(await app.admin.message({ id: entryId })).toMatchObject([{ messageId: id, entryId, ...content }])
    const copies = await app.admin.message({ id }, ACT)
    expect(copies.map(({ state }) => state)).toEqual(['quarantined', 'published', 'published'])
    expect(await audited(place, id)).toEqual([`message.read ${role(place)} not given`, 'message.read ann ticket 7'])
    expect((await cli(place, 'show', entryId, '--data')).out).toContain('mismatch    It differs in amount')
    await app.admin.purge({ historyMs: 0 })
    expect((await app.admin.message({ id }))[0]?.difference?.text).toContain('not known')
    expect(await app.admin.message({ id: 'no\0such' })).toEqual([])
  })

  test('encrypted messages are shown with their key, and name that key without it', async () => {
    const place = await open()
    const app = appOn(place, { encryption: KEYS })
    const { id } = await mismatch(app, OTHER, () => {
      throw new Error('later')
    })
    const locked = await appOn(place).admin.message({ id })
    expect(locked.map(({ unreadable }) => unreadable)).toEqual(Array(4).fill(expect.stringContaining('"k"')))
    expect(await audited(place, id)).toEqual([])
    expect((await app.admin.message({ id })).slice(0, 2)).toMatchObject([
      { state: 'quarantined', body: JSON.stringify(OTHER), difference: { paths: ['amount'] } },
      { state: 'waiting', consumer: 'billing', body: '{"amount":5,"card":"visa"}', headers: { tenant: 'acme' } },
    ])
  })

  test('show is audited only with its data', async () => {
    const place = await open()
    const { once, admin } = appOn(place)
    const order = { scope: 'shop', key: 'order-7f3a9c21' }
    await once.transaction({ ...order, payload: null }, () => 'private')
    const { id = '' } = (await admin.show(order)) ?? {}
    await admin.show(order, { data: true })
    expect((await cli(place, 'show', id, '--data', '--actor', 'ann', '--reason', 'why')).out).toContain('private')
    expect(await audited(place, id)).toEqual([`operation.read ${role(place)} not given`, 'operation.read ann why'])
  })
})

test('no body or header controls the terminal, and bytes are printed as base64', async () => {
  const place = await onPostgres()
  const { add } = appOn(place)
  const [text, bytes, zipped] = [randomUUID(), randomUUID(), randomUUID()]
  await add(
    {
      id: text,
      topic: 'paid',
      contentType: 'application/octet-stream',
      payload: Buffer.from('\u001B[2J\nerror: \u202E'),
      headers: { note: '\u009B2J' },
    },
    { id: bytes, topic: 'paid', contentType: 'application/octet-stream', payload: new Uint8Array([255, 27]) },
    { id: zipped, topic: 'paid', contentType: 'application/octet-stream', payload: gzipSync('{"a":1}') },
  )
  const { out } = await cli(place, 'show', text, '--data')
  expect(out).toContain('header      note: \\u{9b}2J\nbody        \\u{1b}[2J\nbody        error: \\u{202e}')
  expect((await cli(place, 'show', text, '--data', '--json')).out).toMatch(/^[ -~]*\\u202e[ -~]*$/)
  expect((await cli(place, 'show', bytes, '--data')).out).toContain('base64      /xs=')
  expect((await cli(place, 'show', zipped, '--data')).out).toContain('body        {"a":1}')
  expect((await cli(place, 'show', zipped)).out).not.toContain('"a"')
})

test('a message without an id is shown by its entry', async () => {
  const place = await onPostgres()
  const { once, admin, broker, add, relayed } = appOn(place)
  await add({ topic: 'paid', payload: 'private' })
  await relayed()
  const consumer = once.consumer({ name: 'billing', source: broker.source('billing'), identify: () => '', handle() {} })
  await consumer.start()
  await eventually('an entry', async () => (await admin.quarantined()).inbox.length === 1)
  await consumer.stop()
  expect((await cli(place, 'show', '1', '--data')).out).toContain('body        "private"')
})

test('on a guarded pool, a read stays audited although the work around it rolls back', async () => {
  const place = await onPostgres()
  const pool = guardedPool(new pg.Pool({ connectionString: place.url }))
  onTestFinished(() => pool.end())
  const { once, admin, add } = appOn({ store: postgres(pool) as Store<unknown> })
  const id = randomUUID()
  await add({ id, topic: 'paid', payload: 'private' })
  const work = once.transaction({ scope: 'support', key: randomUUID(), payload: null }, async () => {
    await admin.message({ id }, ACT)
    throw new Error('rolled back')
  })
  await expect(work).rejects.toThrow('rolled back')
  expect(await audited(place, id)).toEqual(['message.read ann ticket 7'])
})

test('on a read-only connection the data is shown with a warning', async () => {
  const place = await onPostgres()
  const id = randomUUID()
  const order = { scope: 'shop', key: 'order-7f3a9c21' }
  await appOn(place).once.transaction({ ...order, payload: null }, async ({ outbox }) => {
    await outbox.add({ id, topic: 'paid', payload: 'private' })
    return 'private'
  })
  const url = `${place.url}?options=${encodeURIComponent('-c default_transaction_read_only=on')}`
  const pool = new pg.Pool({ connectionString: url })
  onTestFinished(() => pool.end())
  const codes: string[] = []
  const { admin } = appOn({ store: postgres(pool) as Store<unknown> }, { onEvent: ({ code }) => codes.push(code) })
  expect((await admin.show(order, { data: true }))?.outcome).toContain('private')
  expect(codes).toEqual(['read-not-audited'])
  expect(await cli({ url }, 'show', id, '--data')).toEqual({
    code: 0,
    out: expect.stringMatching(/without an entry in the audit log.*private/s),
  })
})

test("any store shows an entry of its quarantine, with the fields that the consumer's digests have named", async () => {
  const app = appOn({ store: memory() }, { secrets: KEYS })
  const { id, entryId } = await mismatch(app, { amount: 7, card: 'amex' })
  const notices: string[] = []
  const [shown] = await app.admin.message({ id: entryId }, { onNotice: ({ answer }) => notices.push(answer) })
  expect([shown?.difference?.paths, notices]).toEqual([['amount', 'card'], ['notAudited']])
  await expect(app.admin.message({ id })).rejects.toThrow('"memory" cannot read a message by its message id')
})
