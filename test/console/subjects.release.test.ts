/** An operator sees what each row, dialog and entry of Audit is about. */
import { describe, expect, type TestContext, test } from 'vitest'
import { operatorConsole } from '../../tools/console/index.ts'
import { listening } from '../support/http/console.ts'
import { writeRow } from '../support/process-rows.ts'
import { onPostgres } from '../support/scenes/list.ts'
import { ANN, idOf, troubledShop } from '../support/scenes/subjects.ts'
import { button, isInstalled, link, PHONE, shows, visits } from './visit.ts'

describe.skipIf(!isInstalled)('the console', { timeout: 300_000 }, () => {
  const visit = visits()

  async function mount(context: TestContext) {
    const scene = await onPostgres(context)
    const shop = await troubledShop(scene.store)
    const url = await listening(operatorConsole(shop.once, { authorize: () => ({ name: 'ann', role: 'operator' }) }))
    return { ...scene, ...shop, url }
  }

  test('names the subject of Run now and Signal, and of a failing webhook', async (context) => {
    const user = await visit(`${(await mount(context)).url}/#/jobs`)
    await shows(user.row('webhook.stripe'), 'refund.failed')
    await user.isAccessible()
    for (const [key, verb, name] of [
      ['delayed-1', 'Run now…', 'remind'],
      ['waiting-1', 'Signal…', 'approval'],
      ['refund.failed', 'Run now…', 'Failed attempts: 3'],
    ] as const) {
      await button(user.row(key), verb).click()
      await shows(user.dialog, key, name)
      await user.isAccessible()
      await user.close()
    }
  })

  test('offers Resolve in the list of unknown results, and Redrive after a lost final step', async (context) => {
    const user = await visit((await mount(context)).url)
    await shows(user.row('unknown-1'), 'order-unknown-1, 12.50 EUR')
    await user.isAccessible()
    await user.go('Operations')
    await link(user.main, 'Result unknown').click()
    await shows(user.main, 'acme · unknown-1')
    await user.page.evaluate('scrollTo(0, 0)')
    await user.isAccessible()
    await button(user.row('unknown-1'), 'Resolve…').click()
    await shows(user.dialog, 'Resolve the call charge', 'unknown-1')
    await user.close()
    await link(user.main, 'May have lost a final step').click()
    await button(user.row('lost-1'), 'Redrive…').click()
    await shows(user.dialog, 'lost-1', 'look for it at the provider')
    await user.isAccessible()
  })

  test('tells apart the entries that "Account for all" has left in Audit', async (context) => {
    const { admin, once, url } = await mount(context)
    const keys = ['parked-1', 'parked-2', 'parked-3']
    for (const key of keys) await admin.cancel({ id: idOf(key) }, { ...ANN, reason: 'no stock' })
    await (await once.work()).drain()
    const user = await visit(url)
    await button(user.main, 'Account for all…').click()
    await user.confirm('Account for 3', 'refunded')
    await link(user.main, 'See or undo').click()
    for (const key of keys)
      await shows(user.row(key).filter({ hasText: 'refunded' }), `order-${key}, 12.50 EUR`, 'ship')
    await button(user.main, 'Dismiss').click()
    await user.isAccessible()
    await button(user.row('parked-2'), 'Undo…').click()
    await shows(user.dialog, 'order-parked-2')
    await user.isAccessible()
  })

  test('finishes with a kind that is not known only after a confirmation', async (context) => {
    const user = await visit(`${(await mount(context)).url}/#/timeline?id=${idOf('half-1')}`)
    await button(user.main, 'Read data…').click()
    await shows(user.dialog, 'order-half-1')
    await user.isAccessible()
    await user.close()
    await button(user.main, 'Finish…').click()
    await user.dialog.getByLabel('Kind of job').fill('shpi')
    await user.dialog.getByLabel('Payload').fill('1')
    await shows(user.dialog, '"shpi" is not known')
    expect(await button(user.dialog, 'Finish').isDisabled()).toBe(true)
    await user.isAccessible()
    await user.dialog.getByLabel('The name is right').check()
    await user.confirm('Finish')
    await shows(user.dialog, 'Done')
  })

  test('names the pause of a listener in the list of messages and on the timeline', async (context) => {
    const { admin, once, add, url } = await mount(context)
    const listeners = await once.listen({ mail: { topics: ['paid'], handle() {} } })
    await admin.pause({ listener: 'mail' }, ANN)
    await add('paid')
    await listeners.drain()
    const user = await visit(`${url}/#/messages`)
    await shows(user.row('listener:mail'), 'listener has been paused')
    await link(user.main, 'Waiting or running').click()
    await user.main.getByRole('table', { name: 'Rows' }).getByRole('link').click()
    await shows(user.main, 'waits for the listener mail: its listener has been paused')
    await user.isAccessible()
  })

  test('keeps all columns of Queues in their card', async (context) => {
    const { store, url } = await mount(context)
    const queue = { name: 'billing.orders', ready: 12_000, unacknowledged: 20, consumers: 2, deadLetters: 3 }
    await writeRow(store, { parts: [{ part: 'consumer', name: 'billing', state: 'running', counts: {}, queue }] })
    const user = await visit(`${url}/#/system`)
    await shows(user.main, '12,000')
    await user.isAccessible()
  })

  test('keeps the progress of a bulk act on the screen of a phone', async (context) => {
    const user = await visit(`${(await mount(context)).url}/#/operations`)
    await user.page.setViewportSize(PHONE)
    await button(user.row('webhook.stripe'), 'Abort all…').click()
    await user.confirm('Abort 1')
    const panel = user.main.getByRole('region', { name: 'Bulk act' })
    await shows(panel, 'Finished')
    expect(await user.page.evaluate('scrollY')).toBeGreaterThan(PHONE.height / 2)
    const { y, height } = (await panel.boundingBox()) ?? expect.unreachable()
    expect([y >= 0, y + height <= PHONE.height]).toEqual([true, true])
  })
})
