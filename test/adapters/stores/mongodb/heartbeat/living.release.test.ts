import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { eventually } from '../../../../support/eventually.ts'
import type { Holder } from '../../../../support/processes/mongodb-holder.ts'
import { startProgram } from '../../../../support/processes/start.ts'
import { PREVIOUS } from '../../../../support/released-code.ts'
import { dieWithTea, holderAt, NO_SWEEP, viewTea } from '../../../../support/scenes/mongodb-heartbeat.ts'
import { mongoShop, shopIn } from '../../../../support/scenes/mongodb-shop.ts'
import { installedServer } from '../../../../support/services/installed.ts'
import { type MongoDeployment, startMongo } from '../../../../support/services/mongodb.ts'
import { upgradedMongo } from '../../../../support/upgraded-database.ts'

describe.skipIf(installedServer('mongodb') === undefined)('a living process on MongoDB', () => {
  let server: MongoDeployment
  beforeAll(async () => {
    server = await startMongo('one', NO_SWEEP)
  })
  afterAll(() => server.stop())

  const BLOCK_MS = 7_000

  test('that blocks its event loop is rolled back once, and the retry commits in another process', async () => {
    const shop = await mongoShop(server.url)
    const [first, second] = await Promise.all([holderAt(shop.url), holderAt(shop.url)])
    expect(await first.ask('block', BLOCK_MS)).toBe('STORE_UNAVAILABLE')
    expect(await first.ask('warnings')).toContain('event-loop-blocked')
    expect(await second.ask('block', BLOCK_MS)).toBe('stored')
    expect(await viewTea(shop)).toBe(1)
  })

  test('that blocks in a step finishes its job without a counted failure', async () => {
    const shop = await mongoShop(server.url)
    await (await holderAt(shop.url)).ask('blockInJob', BLOCK_MS)
    const { admin } = shop.once
    await eventually('the job ends', async () => (await admin.unfinished({ states: ['processing'] })).length === 0)
    expect([await admin.unfinished(), await viewTea(shop)]).toEqual([[], 1])
  })

  test('that is paused stores no refusal for its killed call, and raises no limit', async () => {
    const shop = await mongoShop(server.url)
    const holder = await holderAt(shop.url)
    const pid = Number(await holder.ask('pid'))
    await holder.ask('holdInCall')
    const slow = [{ $currentOp: {} }, { $match: { 'command.find': 'stock' } }]
    await eventually('the call runs', () => shop.client.db('admin').aggregate(slow).hasNext())
    await holder.ask('pause')
    expect(await viewTea(shop)).toBe(0)
    process.kill(pid, 'SIGCONT')
    expect(await holder.ask('release')).toBe('STORE_UNAVAILABLE')
    expect([await holder.ask('block', 0), await viewTea(shop)]).toEqual(['stored', 1])
    expect(await holder.ask('warnings')).not.toContain('event-loop-blocked')
  })

  test('that only waits outlives a dead one, also on the last release', async () => {
    const shop = await shopIn(await upgradedMongo(server.url))
    const living = [
      await holderAt(shop.url),
      await startProgram<Holder>('mongodb-holder.ts', PREVIOUS, { DATABASE_URL: shop.url }),
    ]
    await Promise.all(living.map((holder, index) => holder.ask('hold', `jam-${index}`)))
    await dieWithTea(shop.url)
    await viewTea(shop)
    expect(await Promise.all(living.map((holder) => holder.ask('release')))).toEqual(['stored', 'stored'])
  })
})
