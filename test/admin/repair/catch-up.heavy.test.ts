/** `catchUp` on real stores, and as a command. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { Sampler } from '../../../src/admin/gauges/sampler.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { advance } from '../../../src/domain/progress/advance.ts'
import { storedSchedules } from '../../../src/domain/schedule/lateness.ts'
import { createOnce, type Tick } from '../../../src/index.ts'
import { reusedDatabase, sharedMongo } from '../../support/mongodb.ts'
import { onPostgres, UNTIL } from '../../support/scenes/list.ts'

const ACT = { actor: 'ann', reason: 'outage' }
const BY = ['--actor', 'ann', '--reason', 'outage']

function replicaOn(store: Store<unknown>, billed: number[] = []) {
  const once = createOnce({ store, quiet: true })
  onTestFinished(() => once.close())
  const kind = once.define('bill', { handler: (_op, atMs: number) => void billed.push(atMs) })
  const payload = ({ at }: Tick) => at.getTime()
  return { once, schedule: once.schedule('bill', { everyMs: 1_000, kind, payload, pollMs: 50 }) }
}

/** Stores a schedule that has stopped 250 ticks ago, and returns the first of them. */
async function afterOutage(store: Store<unknown>): Promise<number> {
  const { once, schedule } = replicaOn(store)
  await schedule.start()
  await schedule.stop()
  const firstMs = Math.floor(Date.now() / 1_000 - 250) * 1_000
  for (const line of await storedSchedules(store)) {
    const position = JSON.stringify({ ...line.stored, at: new Date(firstMs - 1) })
    await advance(engineOf('test', once), line, line, async () => ({ position }))
  }
  return firstMs
}

async function replicasStartEachTickOnce(store: Store<unknown>): Promise<void> {
  const firstMs = await afterOutage(store)
  const billed: number[] = []
  await Promise.all([1, 2].map(() => replicaOn(store, billed).once.work()))
  const { admin } = createOnce({ store, quiet: true })
  expect(await admin.catchUp({ schedule: 'bill' }, ACT)).toBe('queued')
  const expected = Array.from({ length: 250 }, (_, index) => firstMs + index * 1_000)
  const ofOutage = () => billed.filter((atMs) => expected.includes(atMs)).sort((one, other) => one - other)
  await vi.waitFor(() => expect(ofOutage()).toEqual(expected), UNTIL)
  expect(await admin.audit({ subject: 'bill' })).toMatchObject([
    { act: 'schedule.catchUp', ...ACT, text: expect.stringContaining(`from ${new Date(firstMs).toISOString()} to`) },
  ])
}

describe('two replicas start each missed tick once, and the act is audited', () => {
  test('on PostgreSQL', async (context) => await replicasStartEachTickOnce((await onPostgres(context)).store))
  test.skipIf(sharedMongo === undefined)('on MongoDB', async () => {
    await replicasStartEachTickOnce(mongodb((await reusedDatabase(sharedMongo)).db) as Store<unknown>)
  })
})

test('list and a gauge show missed ticks until the command has dismissed them', async (context) => {
  const { store, once, cli } = await onPostgres(context)
  const first = new Date(await afterOutage(store)).toISOString()
  const { schedule } = replicaOn(store)
  await schedule.start()
  await schedule.stop()
  const gauge = async () =>
    (await new Sampler(engineOf('test', once), 0).sample()).find(({ labels }) => labels['state'] === 'ticks-missed')
  expect((await cli('catch-up', 'bill', '--dismiss', '--dry-run', ...BY)).out).toContain(`from ${first}`)
  const row = String.raw`^ticks-missed +bill +\d{3} .*\["schedule"\] +${first} to \S+$.*catch-up NAME --dismiss`
  expect((await cli('list')).out).toMatch(new RegExp(row, 'ms'))
  expect((await gauge())?.value).toBeGreaterThanOrEqual(250)

  expect(await cli('catch-up', 'bill', '--scope', 'other', ...BY)).toMatchObject({ code: 1 })
  expect(await cli('catch-up', 'bill', ...BY)).toMatchObject({ code: 0, out: expect.stringMatching(/^queued/) })
  expect((await cli('list')).out).toMatch(/^ticks-missed .*, queued$/m)
  expect(await cli('catch-up', 'bill', '--dismiss', ...BY)).toMatchObject({ code: 0 })
  expect((await cli('list')).out).not.toContain('ticks-missed')
  expect((await gauge())?.value).toBe(0)
  expect((await once.admin.audit()).map(({ act }) => act)).toEqual(['schedule.dismiss', 'schedule.catchUp'])
})
