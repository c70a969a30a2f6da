/** A viewer follows a family in a browser. */
import { describe, expect, test } from 'vitest'
import { operatorConsole } from '../../tools/console/index.ts'
import { DOWN, Shop } from '../domain/job/cancel/cancel.cases.ts'
import { idOf } from '../domain/job/ending/left.cases.ts'
import { numbers, partOf } from '../domain/job/family/family.cases.ts'
import { workAll } from '../domain/payment/refund-shop.ts'
import { listening } from '../support/http/console.ts'
import { onPostgres } from '../support/scenes/list.ts'
import { isInstalled, link, shows, visits } from './visit.ts'

describe.skipIf(!isInstalled)('the console', { timeout: 300_000 }, () => {
  const visit = visits()

  test('begins the page of a parent with its children, and leads to a parked one and back', async (context) => {
    const shop = new Shop((await onPostgres(context)).store)
    const part = partOf(shop, 'part', (_op, at) => (at === '0' ? at : Promise.reject(DOWN)), { failuresMax: 1 })
    await shop.define(async (op) => void (await op.startChildren('parts', part, numbers(13)))).start(shop.job)
    await workAll(shop)
    const url = await listening(operatorConsole(shop.once, { authorize: () => ({ name: 'ann', role: 'viewer' }) }))
    const user = await visit(`${url}/#/timeline?id=${idOf(shop)}`)
    await shows(user.main, /Children: 1 succeeded, 12 parked\s+12 need a person.*Find 2 more under Attention.*State/s)
    await user.isAccessible()
    await link(user.main, /^part-/)
      .first()
      .click()
    await shows(user.main, /State\s+parked.*Children of .*: 1 succeeded, 12 parked/s)
    const back = user.main.getByRole('heading', { name: 'Children of' }).getByRole('link')
    expect(await back.getAttribute('href')).toContain(idOf(shop))
  })
})
