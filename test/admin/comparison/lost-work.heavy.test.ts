/** What step 4 of docs/operate/restore.md names. A second database stands for the lost one, and its calls are dated earlier. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, type TestContext, test } from 'vitest'
import { createOnce, type LiveOnce, type LiveOp, type StatementRow } from '../../../src/index.ts'
import { onPostgres } from '../../support/scenes/list.ts'
import { listLoss } from '../../support/scenes/lost-commits.ts'

const ACT = { actor: 'ann', reason: 'test' }
const HOUR_MS = 3_600_000

type Pay = (
  op: LiveOp<unknown>,
  reference: string,
  options?: { key?: string; delivery?: 'at-most-once' },
) => Promise<unknown>

/** @param agoMs - The age of the lost calls. */
async function scene(context: TestContext, { agoMs = 10_000, hasFacts = true } = {}) {
  const rows: (StatementRow & { key: string })[] = []
  async function shop(earlierMs: number) {
    const database = await onPostgres(context)
    const once = createOnce({ store: database.store, quiet: true })
    context.onTestFinished(() => once.close())
    const pay: Pay = (op, reference, { key, delivery } = {}) =>
      op.effect('charge', {
        request: null,
        delivery: delivery ?? 'keyed',
        provider: 'stripeV1',
        key,
        ...(hasFacts && { facts: { reference, amount: 100, currency: 'EUR', direction: 'in' } }),
        call(_, attempt) {
          const idempotencyKey = delivery === undefined ? attempt.idempotencyKey : crypto.randomUUID()
          const atMs = Math.floor((Date.now() - earlierMs) / 1_000) * 1_000
          if (!rows.some((row) => row.key === idempotencyKey))
            rows.push({ id: `ch_${rows.length + 1}`, key: idempotencyKey, reference, atMs })
          return { id: rows.find((row) => row.key === idempotencyKey)?.id }
        },
      })
    const order = once.define('order', { key: (id: string) => id, handler: (op, id) => pay(op, id) })
    const work = () => once.work({ forMs: 10_000 })
    const orders = (...ids: string[]) => Promise.all(ids.map((id) => order.add(id))).then(work)
    return { ...database, once, pay, order, orders, work }
  }
  const [lost, kept] = await Promise.all([shop(agoMs), shop(0)])
  const fromMs = Date.now() - agoMs - 5_000
  const period = () => ({ fromMs, toMs: Date.now() + 1 })
  return {
    rows,
    lost,
    kept,
    period,
    /** The jobs so far are from before the window. */
    backdate: () =>
      kept.pool.query(`update effectively_once.operation set created_at = created_at - interval '2 hours'`),
    restored: async () => {
      const clients = await Promise.all(Array.from({ length: kept.pool.totalCount }, () => kept.pool.connect()))
      // A stopped worker's session would count as one at work.
      await Promise.all(clients.map((client) => client.query('select').finally(() => client.release())))
      expect(await kept.once.admin.restored({ ...ACT, ...period(), confirm: true })).toMatchObject({
        answer: 'restored',
      })
    },
    compare: (statement: readonly StatementRow[] = rows) =>
      kept.once.admin.compare(statement, { effect: 'charge', ...period() }),
  }
}

test.for(['listed', 'accepted', 'restored'])(
  'new orders on the payments of lost ones are named, and an earlier job is not, if the loss is %s',
  async (loss, context) => {
    const { lost, kept, backdate, restored, period, compare } = await scene(context)
    await lost.orders('old', '34', '35', '36')
    await kept.order.add('old')
    await backdate()
    await kept.orders('34', '35', '36', '37')
    expect(await compare()).toMatchObject({ matched: 5, total: 0 })

    const [from = '', to = ''] = Object.values(period()).map((ms) => new Date(ms).toJSON())
    if (loss === 'restored') await restored()
    else await listLoss(kept.pool, { from, to })
    if (loss === 'accepted')
      expect((await kept.cli('account', '--lost-until', to, '--actor', 'ann', '--reason', 'test')).code).toBe(0)
    const { differences, matched } = await compare()
    expect([matched, ...differences.map(({ call }) => String(call?.reference)).sort()]).toEqual([2, '34', '35', '36'])

    await kept.once.admin.accountForRows({ id: differences[0]?.call?.id ?? '', effect: 'charge', rows: 1 }, ACT)
    expect(await compare()).toMatchObject({ total: 2, apart: { accounted: 1 } })
  },
)

test('a job from before the window may replay its key later than the edge', async (context) => {
  const { lost, kept, backdate, restored, compare } = await scene(context, { agoMs: HOUR_MS })
  await lost.orders('old')
  await kept.order.add('old')
  await backdate()
  await kept.orders('1', '2')
  await restored()
  expect(await compare()).toMatchObject({ matched: 3, total: 0 })
})

test('the command shows such an order after any number of lost payments, and says that days cannot show it', async (context) => {
  const { rows, lost, kept, restored, period, compare } = await scene(context)
  await lost.orders(...Array.from({ length: 21 }, (_, id) => `lost-${id}`))
  await lost.orders('34')
  await kept.orders('34')
  await restored()
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-lost-'))
  context.onTestFinished(() => rm(folder, { recursive: true }))
  const file = join(folder, 'statement.csv')
  const lines = rows.map(({ id, atMs = 0 }) => `${id},1.00,EUR,${new Date(atMs).toJSON()}`)
  await writeFile(file, ['id,amount,currency,created', ...lines].join('\n'))
  const { out } = await kept.cli(
    'compare',
    file,
    '--effect',
    'charge',
    '--from',
    new Date(period().fromMs).toJSON(),
    '--to',
    'now',
  )
  expect(out).toMatch(/^unknown: operation .* ch_22 34 .*\n.*comes from lost work/m)
  expect(out.match(/a restore or a fail-over has lost/g)).toHaveLength(1)
  expect(out).toContain('Calls in the period: 1. Rows: 22.')
  expect(out).not.toContain('No row names a call')
  const { notes } = await compare(rows.map((row) => ({ ...row, isDay: true })))
  expect(notes).toContainEqual(expect.stringContaining('without a time of day'))
})

test('if nothing matches, only the rows in the lost window keep their advice', async (context) => {
  const { rows, lost, kept, restored, period } = await scene(context)
  await lost.orders('7')
  const lostRows = [...rows]
  await kept.orders('8')
  await restored()
  const wider = { effect: 'charge', ...period(), fromMs: period().fromMs - 60_000 }
  expect(await kept.once.admin.compare(lostRows, wider)).not.toHaveProperty('misread')
  const { differences } = await kept.once.admin.compare([...lostRows, { id: 'other', atMs: wider.fromMs }], wider)
  expect(differences.map(({ sentence }) => sentence)).toEqual([
    expect.stringContaining('refund or book it'),
    expect.stringContaining('probably misread'),
  ])
})

/** Each adds the work from before the window, and returns the work that is done in the window and after it. */
const WAYS: Record<string, (once: LiveOnce<unknown>, pay: Pay) => Promise<(() => unknown) | undefined>> = {
  async 'a key from a random memo'(once, pay) {
    const handler = async (op: LiveOp<unknown>) =>
      await pay(op, '7', { key: await op.memo('key', () => crypto.randomUUID()) })
    await once.define('pay', { key: () => '7', handler }).add(null)
    return undefined
  },
  async 'a start outside of any step'(once, pay) {
    const child = once.define('pay', { key: () => '7', handler: (op) => pay(op, '7', { delivery: 'at-most-once' }) })
    await once.define('parent', { key: () => '7', handler: () => child.add(null).then(() => {}) }).add(null)
    return undefined
  },
  async 'a repeated request'(once, pay) {
    return () => once.run({ scope: 'shop', key: crypto.randomUUID(), payload: null }, (op) => pay(op, '7'))
  },
  async 'a repeated payout run'(once, pay) {
    const child = once.define('payout', { handler: (op, to: string) => pay(op, to) })
    const handler = (op: LiveOp<unknown>) => op.startChildren('pay', child, ['7'], { mayStay: true }).then(() => {})
    const run = once.define('run', { key: () => 'march', handler })
    return () => run.add(null)
  },
}

test.for(Object.entries(WAYS).flatMap(([name, way]) => [true, false].map((hasFacts) => ({ name, way, hasFacts }))))(
  'the second call after $name is named (facts: $hasFacts)',
  async ({ way, hasFacts }, context) => {
    const { rows, lost, kept, backdate, restored, compare } = await scene(context, { hasFacts })
    const [inWindow, afterwards] = [await way(lost.once, lost.pay), await way(kept.once, kept.pay)]
    await backdate()
    await inWindow?.()
    await lost.work()
    await restored()
    await afterwards?.()
    await kept.work()
    expect(rows).toHaveLength(2)
    const named = hasFacts
      ? { kind: 'twice', call: { providerId: 'ch_2' }, row: { id: 'ch_1' } }
      : { kind: 'unknown', call: null, row: { id: 'ch_1' } }
    expect((await compare()).differences.at(-1)).toMatchObject(named)
  },
)
