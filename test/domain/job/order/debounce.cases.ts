/** The longest wait of a debounce. The cases hold on every store with jobs. */
import { expect, test } from 'vitest'
import { passTime } from '../../../../tools/testing/index.ts'
import type { Shop } from '../cancel/cancel.cases.ts'
import { workOn } from '../family/family.cases.ts'
import { mailerOf } from './mailer.ts'

const TIMES = { delayMs: { minutes: 10 }, delayMaxMs: { minutes: 20 } }

export function debounceCases(open: () => Shop): void {
  async function changeEverySixMinutes(shop: Shop, count: number, whenExists: 'latest' | 'replace', options = {}) {
    const mails = mailerOf(shop, options)
    for (let change = 1; change <= count; change++) {
      const add = () => mails.add({ id: 'cart', text: `change ${change}` }, { ...TIMES, whenExists })
      await (change % 3 === 0 ? add() : shop.once.transaction({ ...shop.job, key: `${shop.name.key}-${change}` }, add))
      await passTime(shop.once, { minutes: 6 })
      await workOn(shop, mails)
    }
    return shop.done
  }

  test('with latest, a debounce runs after delayMaxMs, and the next run counts anew', async () => {
    expect(await changeEverySixMinutes(open(), 8, 'latest')).toEqual(['change 4', 'change 8'])
  })

  test('with replace, a debounce runs after delayMaxMs, also in the turns of scopes', async () => {
    expect(await changeEverySixMinutes(open(), 4, 'replace', { limit: { perScope: 1 } })).toEqual(['change 4'])
  })

  test('a debounce that is past delayMaxMs keeps its place in a backlog', async () => {
    const shop = open()
    const mails = mailerOf(shop)
    await mails.add({ id: 'cart', text: 'first' }, { ...TIMES, whenExists: 'latest' })
    await passTime(shop.once, { minutes: 30 })
    await mails.add({ id: 'other' })
    await mails.add({ id: 'cart', text: 'last' }, { ...TIMES, whenExists: 'latest' })
    await workOn(shop, mails)
    expect(shop.done).toEqual(['last', 'other'])
  })
}
