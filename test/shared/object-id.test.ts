import { randomUUID } from 'node:crypto'
import { ObjectId } from 'mongodb'
import mongoose from 'mongoose'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency, webhook } from '../../src/adapters/frameworks/fetch/index.ts'
import { stripe } from '../../src/adapters/webhooks/index.ts'
import { createOnce } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { eventually } from '../support/eventually.ts'

const HEX = '65f1c0ffee0123456789abcd'
const ID = new ObjectId(HEX)
const key = randomUUID()

function open() {
  const once = createOnce({ store: memory(), quiet: true })
  onTestFinished(() => once.stop())
  return once
}

test.each([undefined, ['at']])(
  'an ObjectId is the same scope and payload as its digits, with ignoreMembers %j',
  async (ignoreMembers) => {
    const once = open()
    const call = (user: ObjectId | mongoose.Types.ObjectId | string, order: unknown) =>
      once.transaction({ scope: [user, 'pay'], key, payload: { order }, ignoreMembers }, () => 1)
    await call(HEX, HEX)
    expect((await call(ID, ID)).replayed).toBe(true)
    expect((await call(new mongoose.Types.ObjectId(), ID)).replayed).toBe(false)
    await expect(call(ID, new ObjectId())).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' })
    await once.admin.erase({ scope: ID }, { actor: 'ann', reason: 'ticket 7' })
    await expect(call(HEX, HEX)).rejects.toMatchObject({ code: 'ERASED' })
  },
)

test('a route and a webhook take an ObjectId as their scope', async () => {
  const once = open()
  const from = stripe({ secrets: 'whsec_tea' })
  let runs = 0
  const handler = () => new Response(String(++runs))
  const answers: string[] = []
  for (const id of [ID, HEX]) {
    const route = idempotency(once, { scope: () => id, operation: 'pay' }, handler)
    const hook = webhook(once, { from, scope: () => id }, handler)
    answers.push(
      await (
        await route(new Request('http://127.0.0.1/', { method: 'POST', headers: { 'idempotency-key': key } }))
      ).text(),
    )
    answers.push(await (await hook(new Request('http://127.0.0.1/', from.sign({ id: 'evt_1', type: 'paid' })))).text())
  }
  expect(answers).toEqual(['1', '2', '1', '2'])
})

test("a job gets the ids of a document as strings, in a worker and in the caller's run", async () => {
  const once = open()
  const Cart = new mongoose.Mongoose().model('Cart', new mongoose.Schema({ items: [mongoose.Schema.Types.ObjectId] }))
  const cart = new Cart({ _id: HEX, items: [HEX] })
  const [payload, asText] = [
    { cart: cart._id, items: cart.items },
    { cart: HEX, items: [HEX] },
  ]
  const seen: unknown[] = []
  const kind = once.define('ship', { handler: (_, given: unknown) => void seen.push(given) })
  await kind.run({ scope: ID, key: randomUUID(), payload })
  await kind.start({ scope: ID, key, payload })
  await kind.startMany([{ scope: ID, key: randomUUID(), payload }])
  expect(await kind.start({ scope: HEX, key, payload: asText })).toBe('exists')
  expect(await kind.signal({ scope: ID, key }, 'paid', { ID })).toBe('early')
  expect(await kind.signal({ scope: HEX, key }, 'paid', { ID: HEX })).toBe('repeated')
  await once.worker({ kinds: [kind] }).start()
  await eventually('all have run', () => seen.length === 3)
  expect(seen).toStrictEqual([asText, asText, asText])
})

test('an ObjectId as a key or a result is refused with the cure, and JSON cannot pose as one', async () => {
  const once = open()
  const operation = { scope: 'shop', key, payload: null }
  await expect(once.transaction({ ...operation, key: ID as never }, () => 1)).rejects.toThrow('String(id)')
  await expect(once.transaction(operation, () => ({ ID }) as never)).rejects.toThrow('String(id)')
  const scope = { _bsontype: 'ObjectId', toHexString: HEX } as never
  await expect(once.transaction({ ...operation, scope }, () => 1)).rejects.toThrow('scope takes')
})
