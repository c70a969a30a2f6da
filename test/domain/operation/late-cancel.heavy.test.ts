/**
 * A cancel request that arrives during COMMIT may be too late to stop it. The server then confirms the COMMIT, and raises
 * 57014 at its next check for interrupts, for example when it logs the duration of the statement.
 */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { LiveOnce } from '../../../src/index.ts'
import { insertOrder, type OrdersDatabase, openOrdersDatabase, POOLS } from '../../support/scenes/orders-database.ts'

let db: OrdersDatabase
beforeAll(async () => {
  db = await openOrdersDatabase()
  // The server checks for interrupts before each statement of a function, and not after the last one.
  await db.admin.query(`
    create function cancel_itself() returns trigger language plpgsql as $$ begin
      if new.ref like 'early%' then perform pg_cancel_backend(pg_backend_pid()), pg_sleep(60); end if;
      perform set_config('log_min_duration_statement', '0', false);
      return case when pg_cancel_backend(pg_backend_pid()) then new end;
    end $$;
    create constraint trigger cancel_itself after insert on orders deferrable initially deferred
      for each row execute function cancel_itself()`)
})
afterAll(() => db.close())

/** Without the driver's class of queries, our statements travel as one text. */
class Unknown extends pg.Client {
  static Query: undefined
}

/** Returns the result or the error code that the handler got from its step, and the number of orders. */
async function step(once: LiveOnce<pg.PoolClient>, name: string): Promise<unknown> {
  const ref = `${name} ${randomUUID()}`
  const { value } = await once.run({ scope: 'a', key: ref, payload: 1 }, (op) =>
    op
      .transaction('order', ({ tx }) => insertOrder(tx, ref).then(() => 'ordered'))
      .catch((error: { code: string }) => error.code),
  )
  return [value, await db.count(ref)]
}

describe.each([...POOLS, ['unknown', { pipeline: false, Client: Unknown }] as const])('%s pool', (_name, config) => {
  test('SC48: a step that has committed returns its result, also if a cancel request came too late', async () => {
    const once = db.once({ ...config, max: 3 }, { transactionsMax: 1 })
    const steps = await Promise.all(Array.from({ length: 4 }, () => step(once, 'late')))
    await once.stop()
    expect(steps).toEqual(steps.map(() => ['ordered', 1]))
  })
})

test.each(POOLS)('%s pool: a step fails if a cancel request has stopped its COMMIT', async (_name, config) => {
  const once = db.once(config)
  expect(await step(once, 'early')).toEqual(['57014', 0])
  await once.stop()
})
