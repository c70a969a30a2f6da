/** The application of the kill tests: a listener that writes and adds a message, and one that calls a provider for that. */
import type pg from 'pg'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, currentOutbox, type JobMessage, type Listeners } from '../../../src/index.ts'

/** `calls` stands for a provider: its rows commit by themselves. */
export const TABLES = 'create table stock (seq serial, number int); create table calls (number int, key text)'

export async function openShop(plain: pg.Pool, afterWrite: (number: unknown) => void = () => {}): Promise<Listeners> {
  const pool = guardedPool(plain)
  const once = createOnce({ store: postgres(pool), quiet: true })
  const job = once.define('mail', {
    handler: (op, { body }: JobMessage<number>) =>
      op.effect('send', {
        request: body,
        call: async (number, { idempotencyKey }) =>
          (await pool.query('insert into calls values ($1, $2)', [number, idempotencyKey])).rowCount,
        delivery: 'keyed',
        keyLifetimeMs: 86_400_000,
      }),
  })
  return await once.listen({
    stock: {
      topics: ['placed'],
      async handle({ message }) {
        await pool.query('insert into stock (number) values ($1)', [message.body])
        await currentOutbox().add({ topic: 'reserved', payload: message.body })
        afterWrite(message.body)
      },
    },
    mail: { topics: ['placed', 'reserved'], job },
  })
}

/** Commits one message for each number, all with one ordering key. */
export async function place(pool: pg.Pool, numbers: readonly number[]): Promise<void> {
  await createOnce({ store: postgres(pool) }).transaction(
    { scope: 'shop', key: numbers.join(), payload: null },
    ({ outbox }) => outbox.add(numbers.map((payload) => ({ topic: 'placed', payload, orderingKey: 'shop' }))),
  )
}
