/** Support follows a charge id to a customer's second charge. */
import { describe, expect, test } from 'vitest'
import { createOnce } from '../../src/index.ts'
import { operatorConsole } from '../../tools/console/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { pay } from '../admin/search/orders.ts'
import { listening } from '../support/http/console.ts'
import { isInstalled, link, shows, visits } from './visit.ts'

describe.skipIf(!isInstalled)('in a browser', () => {
  const visit = visits()

  test('a charge id leads to both charges of its order, whose reference stays text', { timeout: 300_000 }, async () => {
    const once = createOnce({ store: memory(), quiet: true })
    const twice = '<b>order-7</b>'
    for (const [index, reference] of [twice, 'order-8', twice].entries())
      await pay(once, reference, { id: `ch_${index}` })
    const user = await visit(
      await listening(operatorConsole(once, { authorize: () => ({ name: 'ann', role: 'operator' }) })),
    )
    await user.search('ch_2')
    await shows(user.main, /12\.50\sEUR\s+more than once/i)
    await link(user.main, twice).click()
    await shows(user.main, 'several matches (2)')
    await user.search('acme')
    await shows(user.main, 'order-8')
    expect(await user.row('more than once').count()).toBe(2)
    await user.isAccessible()
  })
})
