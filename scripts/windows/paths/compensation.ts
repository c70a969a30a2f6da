/** Paths of the booking in docs/payments/refunds.md: no seat without a charge, and no charge without a seat or one refund. */
import { createLedger, transfer } from '../../../src/adapters/ledger/index.ts'
import { providers } from '../../../src/domain/provider/index.ts'
import { rejected } from '../../../src/index.ts'
import { chargeEffect } from '../../../test/support/scenes/charge.ts'
import type { DrillFile, FakeProvider } from '../../../tools/testing/index.ts'
import { fakeProvider } from '../../../tools/testing/provider/index.ts'
import { LEASE_MS, type Opened, OUTCOMES, type Paths, path, rowsIn, same } from '../path.ts'

type Counted = { readonly provider: FakeProvider }

const job = { scope: 'bookings', key: 'ada', payload: null }

function define({ once, pool }: Opened, url: string) {
  const ledger = createLedger(pool)
  const pay = (reference: string) =>
    chargeEffect({ url, profile: providers.stripeV1 }, { reference, delivery: 'keyed' })
  return once.define('seat.book', {
    leaseMs: LEASE_MS,
    handler: async (op) => {
      const { id } = await op.effect('charge', pay('charge'))
      op.onRejected('refund', () => op.effect('refund', pay('refund')))
      await op.transaction('post', async ({ tx }) => {
        await ledger.in(tx).post({ id, movements: transfer('cards', 'revenue', 100n, 'EUR') })
      })
      op.onRejected('reverse', () =>
        op.transaction('reverse', async ({ tx }) => {
          await ledger.in(tx).reverse(id, { id: `${id}/refund` })
          await tx.query("insert into payments (ref) values ('reversed')")
          // The other customer moves, so an operation that went forward again would get the seat.
          await tx.query("update seats set id = 'B1'")
        }),
      )
      try {
        await op.transaction('reserve', async ({ tx }) => void (await tx.query("insert into seats values ('A1')")))
        return 'booked'
      } catch (error) {
        if ((error as { code?: string }).code !== '23505') throw error
        return rejected('sold out')
      }
    },
  })
}

function booking(isTaken: boolean, effects: NonNullable<DrillFile<FakeProvider>['effects']>): DrillFile {
  return path<FakeProvider>(
    async (opened, { providerUrl }) => {
      const outcome = await define(opened, providerUrl).run(job, { whenInProgress: 'wait', waitMs: 10 * LEASE_MS })
      same(isTaken ? 'sold out' : 'booked', outcome.state === 'rejected' ? outcome.rejection : outcome.value)
    },
    {
      provider: () => fakeProvider(),
      effects,
      async prepare({ pool }) {
        await pool.query('create table seats (id text primary key)')
        if (isTaken) await pool.query("insert into seats values ('A1')")
      },
    },
  )
}

const COMMON = {
  charges: ({ provider }: Counted) => provider.count('charge'),
  seats: rowsIn('seats'),
  outcomes: OUTCOMES,
}

export const compensationPaths: Paths = {
  'compensation, seat taken': booking(true, {
    ...COMMON,
    refunds: ({ provider }: Counted) => provider.count('refund'),
    reversals: rowsIn('payments'),
  }),
  'compensation, seat free': booking(false, {
    ...COMMON,
    kept: ({ provider }: Counted) => provider.count('charge') - provider.count('refund'),
  }),
}
