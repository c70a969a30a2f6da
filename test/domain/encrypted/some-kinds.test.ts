/** A program that encrypts only some kinds or routes fails where it defines them, unless each kind says what it needs. */
import { expect, onTestFinished, test } from 'vitest'
import { type EncryptionKeys, idempotency, webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { stripe } from '../../../src/adapters/webhooks/index.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { CARD, keyOf } from '../../support/scenes/card.ts'

const encryption: EncryptionKeys = { current: 'a', keys: { a: keyOf(1) } }
const handler = () => null
const from = stripe({ secrets: 'whsec_test' })
const REFUSAL = /none for the kind "receipt".*createOnce.*encryption: null/

function app(shared?: EncryptionKeys, store = memory()): LiveOnce<unknown> {
  const once = createOnce<unknown>({ store, encryption: shared, quiet: true })
  onTestFinished(() => once.close())
  return once
}

const ENCRYPTED = Object.entries<(once: LiveOnce<unknown>) => unknown>({
  kind: (once) => once.define('pay', { encryption, handler }),
  'refund kind': (once) => once.defineRefund('refund', { encryption, handler }),
  route: (once) =>
    idempotency(once, { operation: 'POST /orders', scope: () => 'ann', encryption }, () => Response.json(null)),
  'webhook route': (once) => webhook(once, { from, encryption }, handler),
})

test.for(ENCRYPTED)('a plain kind is refused before or after an encrypted %s, without a worker', ([, define]) => {
  const [before, after] = [app(), app()]
  before.define('receipt', { handler })
  expect(() => define(before)).toThrow(REFUSAL)
  define(after)
  expect(() => after.define('receipt', { handler, encryption: undefined })).toThrow(REFUSAL)
})

test.for(ENCRYPTED)('beside an encrypted %s, a kind has keys, null, or those of createOnce', ([, define]) => {
  const [some, all] = [app(), app(encryption)]
  some.define('receipt', { handler, encryption })
  some.define('report', { handler, encryption: null })
  all.define('receipt', { handler })
  expect(() => [define(some), define(all)]).not.toThrow()
})

test('a plain kind that is defined after the start is refused, and the other kinds go on', async () => {
  const once = app()
  const pay = once.define('pay', { encryption, key: String, handler })
  const working = await once.work()
  expect(() => once.define('receipt', { handler })).toThrow(REFUSAL)
  await pay.add('order-7')
  await working.drain()
  expect(await pay.outcomes(['order-7'])).toMatchObject([{ state: 'succeeded' }])
})

test('the kind of a plain webhook route needs no statement, and a reload may give the only kind keys', async () => {
  const once = app()
  once.define('pay', { handler })
  once.define('pay', { encryption, handler })
  expect(webhook(once, { from }, handler).parked.name).toContain('stripe')
})

test('null does not switch off the encryption of createOnce', async () => {
  const store = memory()
  const once = app(encryption, store)
  await once.define('receipt', { encryption: null, key: () => 'order-7', handler }).add(CARD)
  const [job] = (await once.admin.jobs({ kind: 'receipt' })).jobs
  expect((await store.jobs.find(job?.id ?? ''))?.payload).toMatch(/^encrypted:/)
})

test('waiting jobs of an encrypted and of a plain kind finish after encryption has moved to createOnce', async () => {
  const store = memory()
  const done: string[] = []
  const options = { key: String, handler: (_op: unknown, order: string) => void done.push(order) }
  const [before, after] = [app(undefined, store), app(encryption, store)]
  await before.define('pay', { ...options, encryption }).add('paid')
  await before.define('receipt', { ...options, encryption: null }).add('sent')
  expect(await after.define('pay', options).add('paid')).toBe('exists')
  expect(await after.define('receipt', options).add('sent')).toBe('exists')
  await (await after.work()).drain()
  expect(done.sort()).toEqual(['paid', 'sent'])
})
