/** An owner that stands still inside a step, with a row lock that its successor needs. */
import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import { expect } from 'vitest'
import { identify } from '../../../src/domain/operation/identity.ts'
import type { LiveOnce } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'
import type { JobSetup } from '../../support/scenes/jobs.ts'
import { endLease } from '../../support/tables.ts'
import { test } from './own-setup.ts'

const LONG = { leaseMs: 3_600_000 }

async function scene({ admin }: JobSetup) {
  await admin.query('create table stock (n int); insert into stock values (0)')
  const { promise: thawed, resolve: thaw } = Promise.withResolvers<void>()
  const add = (once: LiveOnce<pg.PoolClient>, key: string, n: number, after?: Promise<void>) =>
    once.run(
      { scope: 'shop', key, payload: null },
      (op) =>
        op.transaction(
          'add',
          async ({ tx }) => {
            await tx.query('update stock set n = n + $1', [n])
            await after
          },
          { timeoutMs: 600_000 },
        ),
      LONG,
    )
  const sessions = async (where: string) =>
    (await admin.query(`select from pg_stat_activity where datname = current_database() and ${where}`)).rowCount
  const isLocked = async () => (await admin.query('select from stock for update skip locked')).rowCount === 0
  const stock = async () => (await admin.query('select n from stock')).rows[0].n
  return { add, thaw, thawed, sessions, isLocked, stock }
}

test.concurrent('SC47, I5: the successor of a frozen owner does not wait for its row locks', async ({ setup }) => {
  const { add, thaw, thawed, isLocked, stock } = await scene(setup)
  const key = randomUUID()
  const frozen = add(setup.once(), key, 1, thawed).catch((error: unknown) => error)
  await eventually('it holds the row', isLocked)
  await endLease(setup.admin, identify('shop', key).id, 1)
  expect(await add(setup.once({ max: 2 }), key, 10)).toMatchObject({ state: 'succeeded', replayed: false })
  thaw()
  expect([await frozen, await stock()]).toMatchObject([{ code: 'LEASE_LOST' }, 10])
})

test.concurrent('I5: a successor waits for the step of another operation, and does not end it', async ({ setup }) => {
  const { add, thaw, thawed, sessions, isLocked, stock } = await scene(setup)
  const slow = add(setup.once(), randomUUID(), 1, thawed)
  await eventually('it holds the row', isLocked)
  const key = randomUUID()
  const once = setup.once()
  await expect(once.run({ scope: 'shop', key, payload: null }, () => Promise.reject(new Error('no')))).rejects.toThrow()
  const successor = add(once, key, 10)
  const hasLooked = `state = 'idle' and query like '%job.end_frozen%' and pid <> pg_backend_pid()`
  await eventually('it has looked for frozen steps', async () => (await sessions(hasLooked)) !== 0)
  expect(await isLocked()).toBe(true)
  thaw()
  await Promise.all([slow, successor])
  expect(await stock()).toBe(11)
})
