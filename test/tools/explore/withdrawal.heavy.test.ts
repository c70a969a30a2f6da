/** A withdrawal in one kind: its route holds the money, and its job waits for an approval, pays out and books. */
import type pg from 'pg'
import { expect, test, vi } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, EffectRefused, rejected } from '../../../src/index.ts'
import { explore } from '../../../tools/explore/explore.ts'
import type { ExploreOptions } from '../../../tools/explore/options.ts'
import { type FakeProvider, fakeProvider } from '../../../tools/testing/provider/index.ts'
import { sized } from '../../support/sized.ts'
import { failureOf, type Op, post, write } from './shop.ts'

// An exploration is many runs.
vi.setConfig({ testTimeout: 1_200_000 })

function openWallet(pool: pg.Pool, url: string, final: boolean) {
  const once = createOnce<pg.PoolClient>({ store: postgres(pool) })
  const call = (path: string) =>
    ({
      request: null,
      delivery: 'keyed',
      provider: 'stripeV1',
      call: (_request: null, { idempotencyKey }: { idempotencyKey: string }) => post(url + path, idempotencyKey),
    }) as const
  const withdrawal = once.define('withdrawal', {
    key: (id: string) => id,
    whenCancelled: 'compensate',
    async handler(op: Op) {
      op.onRejected('release', () => write(op, 'release', `insert into moves (name) values ('release')`))
      if ((await op.waitFor('approved', { timeoutMs: 900_000, mayStay: true })).timedOut) return rejected('KYC')
      try {
        const facts = { amount: 4200, currency: 'EUR', direction: 'out' } as const
        await op.effect('payout', { ...call('/payouts'), facts, final })
      } catch (error) {
        if (error instanceof EffectRefused) return rejected('REFUSED')
        throw error
      }
      await write(op, 'book', `insert into moves (name) values ('book')`)
      return await op.effect('mail', { ...call('/mails'), mayStay: true })
    },
  })
  const request = () =>
    once.transaction({ scope: 'wallet', key: 'withdrawal-7', payload: null }, async ({ tx }) => {
      await tx.query(`insert into moves (name) values ('hold')`)
      await withdrawal.add('withdrawal-7')
    })
  return { once, kinds: [withdrawal], withdrawal, request }
}

const explored = (final: boolean): ExploreOptions<ReturnType<typeof openWallet>, FakeProvider> => ({
  tables: 'create table moves (id serial primary key, name text)',
  provider: () => fakeProvider(),
  app: ({ pool, provider }) => openWallet(pool, provider.url, final),
  start: ({ request }) => request(),
  expected: { approval: ({ withdrawal }) => withdrawal.signal('withdrawal-7', 'approved', true) },
  possible: { cancel: ({ withdrawal }) => withdrawal.cancel('withdrawal-7') },
  faultsMax: sized(1, 1, 2),
  async check({ query, provider }) {
    const payouts = provider.effects().filter(({ path }) => path === '/payouts').length
    const moves = (await query('select name from moves order by id')).map(({ name }) => name)
    expect(['1 hold,book', '0 hold,release']).toContain(`${payouts} ${moves.join()}`)
  },
})

test('with a final payout, the money is paid or released wherever a cancel comes', async () => {
  const { schedules, leftOut } = await explore(explored(true))
  expect(schedules).toBeGreaterThan(25)
  expect(leftOut.join()).toContain('has refused "mail"')
})

test('without final, a late cancel releases money that is paid out', async () => {
  expect((await failureOf(explored(false))).problem).toContain('1 hold,release')
})
