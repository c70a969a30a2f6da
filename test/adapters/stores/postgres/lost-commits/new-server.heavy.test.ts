/** Real fail-overs and restores, with no operator. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { ask, openShop, raised, settled, stopped, UNTIL } from '../../../../support/scenes/lost-commits.ts'
import { startStandby, takeBackup } from '../../../../support/services/standby.ts'

vi.setConfig({ testTimeout: 120_000 })

test('a call whose intent a standby lacks is not made again, although no counter was raised after it', async () => {
  const { primary, start, letters, moveTo, cutOff } = await openShop()
  const standby = stopped(await startStandby(primary))
  const shop = start()
  await shop.letter.add('ann')
  await raised(primary)
  await standby.lag()
  await ask(primary, 'revoke execute on function effectively_once.server_raise from public')
  await shop.once.work()
  await settled(primary)
  cutOff()
  await standby.promote()
  moveTo(standby)

  expect([await settled(standby), letters]).toEqual([['unknown'], ['ann']])
  await shop.letter.add('bob')
  expect([await settled(standby), letters]).toEqual([
    ['unknown', 'succeeded'],
    ['ann', 'bob'],
  ])
  const [loss, ...more] = await shop.losses()
  expect([loss?.possible, more]).toEqual([undefined, []])
  expect(shop.warnings).toEqual([expect.stringContaining(`has lost commits from ${loss?.from} to `)])
})

test("claims wait for a web process, whose counter protects a dead worker's call, and the doubt is made once", async () => {
  const { primary, start, letters, moveTo, cutOff } = await openShop()
  const standby = stopped(await startStandby(primary))
  const [web, dead] = [start(), start()]
  await web.letter.add('ann')
  await raised(primary)
  await standby.lag()
  await dead.once.work()
  await settled(primary)
  await dead.end()
  await web.write()
  await raised(primary)
  await standby.promote()
  cutOff()

  const url = Object.assign(new URL(standby.url), { username: 'app', password: 'secret' }).href
  await Promise.all([start(url).once.work(), start(url).once.work()])
  const waits = 'select from effectively_once.server_start where claimed_at is not null and checked_at is null'
  await vi.waitUntil(async () => (await ask(standby, waits)).length > 0, UNTIL)
  moveTo(standby)
  await web.write()

  expect([await settled(standby), letters]).toEqual([['unknown'], ['ann']])
  expect(await web.once.admin.audit()).toMatchObject([{ act: 'database.doubt', actor: 'effectively-once' }])
})

test('after a restore to a point in time, list shows the loss at once, and a fresh process repeats no call', async () => {
  const { primary, start, letters, moveTo } = await openShop()
  const before = start()
  await ask(primary, 'create sequence orders')
  await before.letter.add('ann')
  const backup = await takeBackup(primary)
  await before.once.work()
  await settled(primary)
  await before.end()
  const restored = stopped(await backup.restore('point-in-time'))
  moveTo(restored)

  const after = start()
  expect(await after.losses()).toHaveLength(1)
  await after.once.work()
  expect([await settled(restored), letters]).toEqual([['unknown'], ['ann']])
  expect([after.warnings.length, (await after.losses()).length]).toEqual([1, 1])
  expect(await ask(restored, `select nextval('orders')::int`)).toEqual([{ nextval: 1 }])
})

test('a switch without loss and a restart need no person, and list nothing', async () => {
  const { primary, start, letters, moveTo, cutOff } = await openShop()
  const shop = start()
  await shop.letter.add('ann')
  await raised(primary)
  await primary.restart()
  await shop.write()
  await raised(primary)
  const standby = stopped(await startStandby(primary))
  cutOff()
  await standby.caughtUp()
  await standby.promote()
  moveTo(standby)

  const otherCodes: unknown[] = []
  const other = createOnce({ store: postgres(start().pool), onEvent: ({ code }) => otherCodes.push(code) })
  onTestFinished(() => other.close())
  await other.worker({ kinds: [other.define('other', { handler: async () => {} })], pollMs: 100 }).start()
  await vi.waitFor(() => shop.once.work(), UNTIL)
  expect([await settled(standby), letters]).toEqual([['succeeded'], ['ann']])
  expect([shop.warnings, await shop.losses()]).toEqual([[], []])
  expect(otherCodes).not.toContain('job-unclaimed')
})

test('a job that was lost with its request is in doubt when the request is repeated, and its key is free afterwards', async () => {
  const { primary, start, letters, moveTo } = await openShop()
  const standby = stopped(await startStandby(primary))
  const shop = start()
  const order = (key: string) =>
    shop.once.transaction({ scope: 'shop', key, payload: null }, async () => void (await shop.letter.add('ann')))
  await standby.lag()
  await shop.once.work()
  await order('first')
  await settled(primary)
  await standby.promote()
  moveTo(standby)
  await vi.waitUntil(() => shop.warnings.length > 0, UNTIL)

  await order('first')
  expect([await settled(standby), letters]).toEqual([['unknown'], ['ann']])
  await ask(standby, 'delete from effectively_once.operation')
  await order('much later')
  expect([await settled(standby), letters]).toEqual([['succeeded'], ['ann', 'ann']])
})

test('a request that loses its operation during a call stores it again, so its retry gets that call', async () => {
  const { primary, start, letters, moveTo } = await openShop()
  const standby = stopped(await startStandby(primary))
  const [first, second] = [start(), start()]
  async function post() {
    if (letters.push('ann') === 1) await standby.promote().then(() => moveTo(standby))
    return { id: letters.length }
  }
  const send = ({ once }: typeof first) =>
    once.run({ scope: 'shop', key: 'ann', payload: null }, (op) =>
      op.effect('post', { request: 'ann', delivery: 'at-most-once', call: post }),
    )
  await standby.lag()
  await expect(send(first)).rejects.toMatchObject({ retryable: true })
  const { value } = await vi.waitFor(() => send(second), UNTIL)
  expect([value, letters]).toEqual([{ id: 1 }, ['ann']])
})
