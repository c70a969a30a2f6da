/** The next step that an error or `list` gives fits the mistake. */
import { expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { rejected } from '../../../src/index.ts'
import { inMemory, onPostgres } from '../../support/scenes/list.ts'

const ROUTE = { scope: () => 'shop', operation: 'POST /orders' }
const ACT = ['--actor', 'ann', '--reason', 'ticket 4711']
const order = () => new Request('http://127.0.0.1/orders', { method: 'POST', headers: { 'idempotency-key': 'o-1' } })

test('a response that is too large names responseBytesMax', async () => {
  const { once } = await inMemory()
  const errors: unknown[] = []
  const options = { ...ROUTE, responseBytesMax: 1_024, onError: (error: unknown) => errors.push(error) }
  await idempotency(once, options, () => new Response('x'.repeat(2_000)))(order())
  expect(String(errors)).toMatch(/larger than responseBytesMax\. Raise/)
})

test.for([inMemory, onPostgres])('a forgotten await is not blamed on BEGIN (%#)', async (open, context) => {
  const { once } = await open(context)
  const late: (() => unknown)[] = []
  await once.transaction({ scope: 'shop', key: 'o-1', payload: null }, ({ tx, outbox }) => {
    late.push(() => outbox.add({ topic: 'paid', payload: null }))
    if (open === onPostgres) late.push(() => (tx as { query(text: string): unknown }).query('select'))
  })
  for (const use of late) await expect(async () => await use()).rejects.toThrow(/had ended\. Await /)
})

test('list explains why a request stopped, and an act with another id says which one it takes', async (context) => {
  const { once, cli } = await onPostgres(context)
  await idempotency(once, { ...ROUTE, mode: 'run' }, async (_request, { op }) => {
    await op?.effect('charge', { request: null, delivery: 'keyed', call: async () => 1 })
    return new Response(null, { status: 500 })
  })(order())
  expect((await cli('list', '--still-ms', '0')).out).toContain('the handler threw or answered 5xx')
  expect((await cli('redrive', 'o-1', ...ACT)).out).toMatch(/column ID of `list`, not its key/)
  expect((await cli('redrive', '--inbox', crypto.randomUUID(), ...ACT)).out).toMatch(/not its message id/)
})

test('list and show tell a person to cancel the second refund job of a payment, not to redrive it', async (context) => {
  const { cli, ...scene } = await onPostgres(context)
  const once = scene.once
  const call = (direction: 'in' | 'refund') =>
    ({ request: null, delivery: 'keyed', facts: { direction }, call: () => ({ id: 'ch_1' }) }) as const
  const refundOf = (name: string) => once.defineRefund(name, { handler: (op) => op.effect('send', call('refund')) })
  const kinds = [refundOf('old'), refundOf('new')]
  await once.run({ scope: 'shop', key: 'o-1', payload: null }, async (op) => {
    for (const [at, undo] of kinds.entries()) await op.effect(`charge-${at}`, { ...call('in'), undo })
    return rejected('NO')
  })
  await (await once.work()).drain()
  const [parked] = await once.admin.unfinished({ states: ['parked'] })
  for (const { out } of [await cli('list'), await cli('show', parked?.id ?? '')]) {
    expect(out.replace(/\s+/g, ' ')).toMatch(/Check the payment at the provider.* effectively-once cancel /)
    expect(out).not.toContain('effectively-once redrive')
  }
  expect(JSON.stringify(await once.admin.standstills({ stillMs: 0 }))).toContain('Then cancel this job')
})
