/** A marketplace charges a buyer and pays the seller. The buyer returns a part, and a cancel then undoes the rest. */
import { type CallFacts, createOnce, type LiveOp } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true, quiet: true })
await once.migrate()
await pool.query(
  'create table if not exists sales (id text primary key, charge text, transfer text)',
)
await pool.query('create table if not exists rests (payment text primary key, cents int not null)')

type Order = { id: string; seller: string; cents: number }
type Direction = NonNullable<CallFacts['direction']>
type Tx = Awaited<ReturnType<typeof pool.connect>>

// In place of your provider and your table of returns.
const payments = new Map<string, { id: string; amount: number; of: string }>()
let sellerHasFunds = false
function post(path: string, request: { amount: number; of: string }, idempotencyKey: string) {
  // The effect throws a failed Response.
  if (path === '/reversals' && !sellerHasFunds) return Response.json({}, { status: 402 }) as never
  const payment = { id: `${path}/${request.of}`, ...request }
  payments.set(idempotencyKey, payment)
  return payment
}
const restOf = async (payment: string) =>
  [...payments.values()].reduce(
    (rest, { id, of, amount }) => rest + (id === payment ? amount : of === payment ? -amount : 0),
    0,
  )
const hasReturnByHand = async (_payment: string) => false
async function returnOf(_id: string) {
  const { rows } = await pool.query<{ charge: string; transfer: string }>('select * from sales')
  if (rows[0] === undefined) throw new Error('the sale is not booked yet')
  return { ...rows[0], cents: 1000 }
}

// #region payout
const move = (direction: Direction, path: string, amount: number, of: string) =>
  ({
    request: { amount, of },
    facts: { amount, currency: 'EUR', direction },
    delivery: 'keyed',
    call: (
      request: { amount: number; of: string },
      { idempotencyKey }: { idempotencyKey: string },
    ) => post(path, request, idempotencyKey),
  }) as const

const refusalOf = async (payment: string) =>
  (await hasReturnByHand(payment))
    ? Response.json({ code: 'returned_by_hand' }, { status: 422 })
    : null

async function giveBack(
  op: LiveOp<Tx>,
  name: 'refund' | 'reversal',
  payment: string,
  most = Infinity,
) {
  const rest = await op.effect(`rest-for-${name}`, {
    request: payment,
    delivery: 'at-least-once',
    async call(of) {
      const cents = await restOf(of)
      return (await refusalOf(of)) ?? cents
    },
  })
  const part = await op.transaction(`reserve-${name}`, async ({ tx }) => {
    const { rows } = await tx.query<{ cents: number }>(
      `insert into rests values ($1, $2)
       on conflict (payment) do update set cents = least(rests.cents, $2) returning cents`,
      [payment, rest],
    )
    const cents = Math.min(rows[0]?.cents ?? 0, most)
    await tx.query('update rests set cents = cents - $2 where payment = $1', [payment, cents])
    return cents
  })
  if (part > 0)
    await op.effect(name, {
      ...move(name, `/${name}s`, part, payment),
      call: async (request, { idempotencyKey }) =>
        (await refusalOf(payment)) ?? post(`/${name}s`, request, idempotencyKey),
    })
  await op.effect(`check-${name}`, {
    request: payment,
    delivery: 'at-least-once',
    call: refusalOf,
  })
}

const refund = once.defineRefund('charge.refund', {
  handler: (op, { id }) => giveBack(op, 'refund', id),
})
const reversal = once.defineRefund('transfer.reverse', {
  handler: (op, { id }) => giveBack(op, 'reversal', id),
})

const sale = once.define('market.sale', {
  key: (order: Order) => order.id,
  whenRefused: 'park',
  async handler(op, { id, seller, cents }) {
    const charge = await op.effect('charge', { ...move('in', '/charges', cents, id), undo: refund })
    const share = Math.round(cents * 0.9) // the rest is your fee
    const transfer = await op.effect('transfer', {
      ...move('out', '/transfers', share, seller),
      undo: reversal,
    })
    await op.transaction('book', async ({ tx }) => {
      await tx.query('insert into sales values ($1, $2, $3)', [id, charge.id, transfer.id])
    })
    await op.sleep('returns', { days: 14 }) // until then, a cancel undoes both
  },
})
// #endregion

// #region return
const partRefund = once.defineRefund('return.refund', {
  async handler(op, { id }) {
    const { charge, cents } = await op.memo('return', () => returnOf(id))
    await giveBack(op, 'refund', charge, cents)
  },
})
const partReversal = once.defineRefund('return.reverse', {
  async handler(op, { id }) {
    const { transfer, cents } = await op.memo('return', () => returnOf(id))
    await giveBack(op, 'reversal', transfer, Math.round(cents * 0.9))
  },
})

const startReturn = (id: string) =>
  once.transaction({ scope: 'returns', key: id, payload: null }, async () => {
    await partRefund.add({ id })
    await partReversal.add({ id })
  })
// #endregion

const worker = await once.work()
async function report(what: string) {
  await worker.drain()
  const parked = await once.admin.unfinished({ states: ['parked'] })
  console.log(
    `${what}: paid ${await restOf('/charges/order-7')}, passed on ${await restOf('/transfers/ann')}, parked ${parked.length}`,
  )
  return parked
}

await sale.add({ id: 'order-7', seller: 'ann', cents: 4200 })
await report('sold')
await startReturn('return-1')
const parked = await report('returned')
sellerHasFunds = true
for (const { id } of parked)
  await once.admin.redrive({ id }, { actor: 'ann', reason: 'the seller has funds' })
await report('redriven')
await sale.cancel('order-7')
await report('cancelled')
console.log('listed for a check:', (await once.admin.unaccounted()).length)
await once.close()
await pool.end()

// Output:
// sold: paid 4200, passed on 3780, parked 0
// returned: paid 3200, passed on 3780, parked 1
// redriven: paid 3200, passed on 2880, parked 0
// cancelled: paid 0, passed on 0, parked 0
// listed for a check: 2
