/** An application whose job holds a seat, charges the card and sells the seat. */
import { createOnce, rejected } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import type pg from 'pg'

export function openShop(pool: pg.Pool, providerUrl: string) {
  const once = createOnce({ store: postgres(pool) })

  const money = (path: string, reference: string, amount: number) =>
    ({
      request: { reference, amount },
      facts: { reference, amount, currency: 'EUR', direction: path === '/refunds' ? 'refund' : 'in' },
      delivery: 'keyed',
      provider: 'stripeV1',
      async call(request: object, { idempotencyKey }: { idempotencyKey: string }) {
        const headers = { 'idempotency-key': idempotencyKey }
        const init = { method: 'POST', headers, body: JSON.stringify(request) }
        const response = await fetch(providerUrl + path, init)
        return response.ok ? await response.json() : response
      },
    }) as const

  const refund = once.defineRefund('refund', {
    handler: (op, { id }) => op.effect('refund', money('/refunds', id, 4200)),
  })

  const booking = once.define('seat.book', {
    key: ({ order }: { order: string; seat: string }) => order,
    async handler(op, { order, seat }) {
      const write =
        (sql: string) =>
        async ({ tx }: { tx: pg.PoolClient }) =>
          (await tx.query(sql, [seat])).rowCount === 1
      const hold = write(`insert into seats values ($1, 'held') on conflict do nothing`)
      const release = write('delete from seats where id = $1')

      const isHeld = await op.transaction('hold', hold, { undo: (context, wasHeld) => wasHeld && release(context) })
      if (!isHeld) return rejected('SOLD_OUT')
      await op.effect('charge', { ...money('/charges', order, 4200), undo: refund })
      return await op.transaction('sell', write(`update seats set state = 'sold' where id = $1`))
    },
  })

  return { once, booking }
}
