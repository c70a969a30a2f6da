/** A fail-over loses an order whole, and its caller repeats it before the worker that has run it reaches the new server. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { ask, openShop, raised, settled, stopped, UNTIL } from '../../../../support/scenes/lost-commits.ts'
import { movingAddress } from '../../../../support/services/moving-address.ts'
import { startStandby } from '../../../../support/services/standby.ts'

vi.setConfig({ testTimeout: 120_000 })

const ONLY_THE_REPEAT_IN_DOUBT = [
  ['unknown', 'succeeded'],
  ['ann', 'bob'],
]

/** Ends when a web process has proven the loss, and claims have waited for 15 seconds. */
async function loseOrder({ isWorkerAwaited }: { readonly isWorkerAwaited: boolean }) {
  const { primary, url, start, letters, moveTo } = await openShop()
  const standby = stopped(await startStandby(primary))
  const address = await movingAddress(primary)
  onTestFinished(() => address.close())
  const [web, slow] = [start(), start(address.through(url))]
  const order = () =>
    web.once.transaction({ scope: 'shop', key: 'a', payload: null }, async () => void (await web.letter.add('ann')))
  await Promise.all([web.write(), isWorkerAwaited && slow.write()])
  await raised(primary, isWorkerAwaited ? 2 : 1)
  await standby.lag()
  await order()
  await raised(primary)
  const working = await slow.once.work()
  await settled(primary)
  await working.stop()

  await standby.promote()
  moveTo(standby)
  await web.write()
  await vi.waitUntil(() => web.warnings.length > 0, UNTIL)
  await ask(
    standby,
    `update effectively_once.server_start
      set claimed_at = now() - interval '15 seconds', lost_from = lost_from - interval '1 minute' where checked_at is null`,
  )
  async function workerArrives() {
    address.moveTo(standby)
    address.reset()
    await slow.write()
    await vi.waitUntil(() => slow.warnings.length > 0, UNTIL)
  }
  async function check(): Promise<unknown> {
    const [{ r_answer }] = await ask(standby, `select r_answer from effectively_once.server_check('[]', true)`)
    return r_answer === 'doubt' ? await check() : r_answer
  }
  return { standby, web, letters, order, check, workerArrives }
}

test('after a proven loss, claims wait for each worker of the last minute, and new orders stay out of doubt', async () => {
  const { standby, web, letters, order, check, workerArrives } = await loseOrder({ isWorkerAwaited: true })
  expect(await check()).toBe('wait')
  await web.once.work()
  await order()
  await web.letter.add('bob')
  await workerArrives()
  expect([await settled(standby), letters]).toEqual(ONLY_THE_REPEAT_IN_DOUBT)
})

test('if a worker never comes, a job that another process has added in the window is in doubt, and a new one is not', async () => {
  const { standby, web, letters, order } = await loseOrder({ isWorkerAwaited: true })
  await order()
  await web.letter.add('bob')
  await ask(standby, `update effectively_once.server_start set claimed_at = claimed_at - interval '15 seconds'`)
  await web.once.work()
  expect([await settled(standby), letters]).toEqual(ONLY_THE_REPEAT_IN_DOUBT)
})

test('a worker that comes after the check puts a job in doubt that was started again meanwhile', async () => {
  const { standby, web, letters, order, check, workerArrives } = await loseOrder({ isWorkerAwaited: false })
  expect(await check()).toBe('open')
  await order()
  await web.letter.add('bob')
  await workerArrives()
  await web.once.work()
  expect([await settled(standby), letters]).toEqual(ONLY_THE_REPEAT_IN_DOUBT)
})
