import { describe, expect, test } from 'vitest'
import { operatorConsole } from '../../tools/console/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { listening } from '../support/http/console.ts'
import { sceneOn } from '../support/scenes/list.ts'
import { isInstalled, link, shows, visits } from './visit.ts'

const HOUR_MS = 3_600_000

describe.skipIf(!isInstalled)('the console', { timeout: 300_000 }, () => {
  const visit = visits()

  test('shows missed ticks under Attention, with their scope and command', async () => {
    const store = memory()
    const { once } = sceneOn(store)
    const kind = once.define('bill', { handler() {} })
    // The clock then stands half an hour from each tick.
    for (const outageMs of [1.5 * HOUR_MS - (store.database.now() % HOUR_MS), 4 * HOUR_MS]) {
      store.database.advance(outageMs)
      const schedule = once.schedule('usage', { everyMs: HOUR_MS, kind, payload: () => null, scope: 'acme' })
      await schedule.start()
      await schedule.stop()
    }
    const user = await visit(
      await listening(operatorConsole(once, { authorize: () => ({ name: 'ann', role: 'operator' }) })),
    )
    await user.go('Attention')
    await shows(user.main, 'Missed ticks of schedules', 'catch-up NAME --dismiss')
    await shows(user.row('a person'), 'usage', 'acme', '3 in all')
    await user.isAccessible()
  })

  test('lists the stored schedules of a customer, also for a viewer', async () => {
    const { once } = sceneOn(memory())
    const kind = once.define('report', { scope: ({ team }: { team: string }) => team, handler() {} })
    await kind.schedule('weekly', { cron: '0 9 * * mon', timeZone: 'Europe/Berlin', payload: { team: 'acme' } })
    await kind.schedule('<b>often', { everyMs: 5 * HOUR_MS, payload: { team: 'zeta' } })
    const user = await visit(
      await listening(operatorConsole(once, { authorize: () => ({ name: 'ann', role: 'viewer' }) })),
    )
    await user.go('Jobs')
    await link(user.main, 'Stored schedules').click()
    await shows(user.row('weekly'), 'report', 'acme', '0 9 * * mon Europe/Berlin')
    await shows(user.row('<b>often'), 'zeta', 'every 5 h')
    await user.isAccessible()
    await user.main.getByLabel('Customer or scope').fill('zeta')
    await user.page.keyboard.press('Enter')
    await expect.poll(() => user.row('weekly').count()).toBe(0)
    await shows(user.main, '<b>often')
  })
})
