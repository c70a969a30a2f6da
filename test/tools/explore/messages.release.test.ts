import type pg from 'pg'
import { expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOp, rejected } from '../../../src/index.ts'
import { explore } from '../../../tools/explore/explore.ts'

async function reviewing(op: LiveOp<pg.PoolClient>) {
  for (;;) {
    const verdict = await op.receive('verdict', { timeoutMs: { days: 14 }, mayStay: true })
    if (verdict.timedOut) return rejected({ code: 'KYC' })
    if (verdict.value === 'approved') return 'approved'
    await op.transaction('ask', async ({ tx }) => void (await tx.query('insert into asked default values')))
  }
}

function exploreReview(hasIds: boolean) {
  const open = (pool: pg.Pool) => {
    const once = createOnce({ store: postgres(pool) })
    return { once, review: once.define('review', { key: (id: string) => id, handler: reviewing }) }
  }
  const sending =
    (verdict: string) =>
    async ({ review }: ReturnType<typeof open>) =>
      (await review.send('w1', 'verdict', verdict, { id: hasIds ? verdict : undefined })) !== 'notFound'
  return explore({
    tables: 'create table asked (id serial)',
    app: ({ pool }) => open(pool),
    start: ({ review }) => review.add('w1'),
    expected: { documents: sending('documents'), approved: sending('approved') },
    faultsMax: 1,
    async check({ query }) {
      if ((await query('select from asked')).length > 1) throw new Error('asked twice')
    },
  })
}

test('a loop of messages with ids passes every schedule', async () => {
  expect((await exploreReview(true)).schedules).toBeGreaterThan(5)
})

test('explore finds the message that a repeat sends again without an id', async () => {
  await expect(exploreReview(false)).rejects.toThrow('asked twice')
})
