/** In one demo: the answers about money, the history of acts, and the use with a phone and a keyboard. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type ConsoleDemo, startDemo } from '../support/console-demo.ts'
import { button, isInstalled, link, shows, type Visit, visits, WAIT } from './visit.ts'

const PHONE = { width: 360, height: 740 }
const FLAG = /[ `]--[a-z]/

const moneyOn = (user: Visit) => user.main.getByRole('region', { name: 'Money' })

async function done(user: Visit, verb: string, reason: string): Promise<void> {
  await user.confirm(verb, reason)
  await shows(user.dialog, 'Done')
  await user.close()
}

describe.skipIf(!isInstalled)('an operator of the demo', { timeout: 300_000 }, () => {
  const visit = visits()
  let demo: ConsoleDemo
  beforeAll(async () => {
    demo = await startDemo()
  }, 300_000)
  afterAll(() => demo?.stop())

  test('reads "charged twice" in the search, on the timelines of job and request, and for the id of the request', async () => {
    const user = await visit(demo.url)
    const twice = /order-1000 was charged twice: [\d.]+ EUR and [\d.]+ EUR/
    const match = await user.search('order-1000')
    await shows(moneyOn(user), twice)
    await match.click()
    await shows(user.main, 'one of several payments')
    await shows(moneyOn(user), twice, /ch_\w+.*ch_\w+/s)
    expect(await user.main.innerText()).not.toMatch(/sent once|no repeat/)
    await user.isAccessible()
    await link(user.main.getByRole('listitem'), /./).first().click()
    await shows(user.main, 'Timeline of POST /orders')
    await shows(moneyOn(user), twice)
    await user.search(/id=([\w-]+)/.exec(user.page.url())?.[1] ?? '')
    await shows(user.row('POST /orders'), /more than once/i)
  })

  test.for(['acme order-1042', 'ORDER-1042', 'Acme Order-1042'])('finds the order by "%s"', async (text) => {
    const user = await visit(demo.url)
    await user.search(text)
    await shows(moneyOn(user), 'order-1042 was charged once')
  })

  test('sees order and amount of each call that needs a person, and no flag in the advice', async () => {
    const user = await visit(demo.url)
    await shows(user.main.getByRole('table', { name: 'Calls with an unknown result' }), /order-1043, [\d.]+ EUR/)
    const listed = user.main.getByRole('table', { name: 'Each unaccounted call' })
    await shows(listed, 'order-1044, 67.90 EUR', 'was charged once')
    await button(listed, 'Account for it…').click()
    await shows(user.dialog, 'order-1044 was charged once: 67.90 EUR')
    expect((await user.dialog.locator('.part').allInnerTexts()).join()).not.toMatch(FLAG)
    await user.close()
    await link(user.main.getByRole('table', { name: 'Calls with an unknown result' }), 'List').click()
    await shows(user.main.getByRole('table', { name: 'Rows' }), /order-1043, .*order-1046, /s)
  })

  test('sees that a refused charge took effect, and each accounting and undo on its timeline', async () => {
    const user = await visit(demo.url)
    const match = await user.search('order-1044')
    await shows(user.row('order-1044'), /took effect/i)
    await match.click()
    await shows(user.main, /Took effect\s+although it is recorded as refused/)
    expect(await user.main.innerText()).not.toMatch(/may have taken|[ `]--[a-z]/)
    const timeline = user.page.url()
    await button(user.main, 'Account for it…').click()
    await done(user, 'Account for it', 'first refund')
    await user.go('Audit')
    await button(user.row('first refund'), 'Undo…').click()
    await done(user, 'Undo', 'not refunded')
    await user.page.goto(timeline)
    await button(user.main, 'Account for it…').click()
    await done(user, 'Account for it', 'second refund')
    await shows(user.main, /first refund.*took back the accounting.*not refunded.*second refund/s)
    expect(await user.page.evaluate('document.activeElement.tagName')).not.toBe('BODY')
    await user.go('Audit')
    await shows(user.row('second refund'), 'Undo')
    expect(await button(user.row('first refund'), 'Undo…').count()).toBe(0)
  })

  test('undoes the accounting for a difference, at once and under Audit', async () => {
    const user = await visit(demo.url)
    await user.go('Statement')
    await user.main.getByLabel('choose a file').setInputFiles(demo.statement)
    const account = async () => {
      await button(user.main, 'Compare').click()
      await button(user.row('Charged twice'), 'Account for it…').click()
      await shows(user.dialog, 'It can be undone.')
      await user.confirm('Account for it', 'row refunded')
    }
    await account()
    await button(user.dialog, 'Undo…').click()
    await done(user, 'Undo', 'wrong row')
    await account()
    await shows(user.dialog, 'Done')
    await user.close()
    await user.go('Audit')
    await expect.poll(() => button(user.row('row refunded'), 'Undo…').count(), WAIT).toBe(1)
    await button(user.row('row refunded'), 'Undo…').click()
    await done(user, 'Undo', 'wrong again')
    await user.go('Statement')
    await button(user.main, 'Compare').click()
    await button(user.row('Charged twice'), 'Account for it…').waitFor()
  })

  test('is promised only the 30 seconds of an undo, and sees no dry run of former input', async () => {
    const user = await visit(demo.url)
    await (await user.search(demo.unknownOrder)).click()
    await button(user.main, 'Resolve…').click()
    await user.dialog.getByLabel('It was not applied').check()
    await shows(user.dialog, 'recorded as not applied', 'undone for only 30 s', 'may have taken effect: ')
    await user.dialog.getByLabel('It took effect').check()
    await user.dialog.getByLabel('Result').fill('{id')
    await shows(user.dialog, 'is not JSON')
    expect(await user.dialog.innerText()).not.toMatch(/Dry run|recorded as not applied/i)
  })

  test('sees a pause as the reason in both lists, and is not promised a run', async () => {
    const user = await visit(demo.url)
    await user.go('System')
    const queue = user.main.getByRole('table', { name: 'Queues' }).getByText('billing', { exact: true })
    expect((await queue.boundingBox())?.height, 'one line').toBeLessThan(24)
    await button(user.row('kind review.remind'), 'Pause…').click()
    await user.dialog.getByLabel('Minutes').fill('30 min')
    await shows(user.dialog, 'Enter whole minutes')
    await user.dialog.getByLabel('Minutes').fill('')
    await done(user, 'Pause', 'a broken template')
    await user.go('Operations')
    await shows(user.row('review.remind'), 'Its kind has been paused')
    await shows(user.row('shipment.book'), /\s1\s/)
    await user.go('Jobs')
    await user.main.getByLabel('Kind').fill('review.remind')
    await button(user.main, 'Filter').click()
    await shows(user.row('review.remind').first(), 'Its kind has been paused')
    await button(user.row('review.remind').first(), 'Run now…').click()
    await shows(user.dialog, 'It is due now', 'runs only after the pause')
    await user.confirm('Run now')
    await shows(user.dialog, 'Done', 'runs only after the pause')
    await button(user.dialog, 'Undo…').click()
    await user.confirm('Undo')
    await shows(user.dialog, 'Done', /, in \d+ [hd]\./)
  })

  test('on a phone has the rows and the focused field in view, and gets the focus back', async () => {
    const user = await visit(demo.url)
    await user.page.setViewportSize(PHONE)
    const isInView = async (place: ReturnType<Visit['row']>) => {
      const { x = -1, y = -1 } = (await place.boundingBox()) ?? {}
      const seen = await user.page.evaluateHandle(`document.elementFromPoint(${x + 9}, ${y + 9})`)
      return await place.evaluate((one, top) => Reflect.get(one, 'contains').call(one, top), seen)
    }
    await link(user.row('stock.counted.v1'), 'List').click()
    await expect
      .poll(() => isInView(user.main.getByRole('table', { name: 'Rows' }).locator('tbody tr').first()), WAIT)
      .toBe(true)
    const opener = button(user.row('stock.counted.v1'), 'Redrive all…')
    await opener.focus()
    await user.page.keyboard.press('Enter')
    await shows(user.dialog, 'Redrive 1,000')
    await expect.poll(() => isInView(user.dialog.getByLabel('Reason')), WAIT).toBe(true)
    await user.confirm('Redrive 1,000', '   ')
    expect([await user.dialog.count(), await user.main.getByRole('region', { name: 'Bulk act' }).count()]).toEqual([
      1, 0,
    ])
    await user.page.keyboard.press('Escape')
    await expect.poll(() => opener.and(user.page.locator(':focus')).count(), WAIT).toBe(1)
  })

  test('finds a discard by its message id, and a bulk act as one row whose applied messages have no undo', async () => {
    const user = await visit(demo.url)
    await link(user.row('order.paid.v1'), 'Open').click()
    await button(user.main, 'Discard…').click()
    await done(user, 'Discard', 'a wrong amount')
    await user.go('Messages')
    await button(user.row('stock.counted.v1'), 'Redrive all…').click()
    await user.dialog.getByLabel('Rate').selectOption('1000')
    await user.confirm('Redrive 1,000', 'counts mended')
    await shows(user.main, 'Finished', 'No message waits here')
    await user.go('Audit')
    await shows(user.row('counts mended'), '1,000 acts like this one')
    await button(user.row('a wrong amount'), 'Undo…').click()
    await shows(user.dialog, 'in quarantine until it is redriven')
    await user.close()
    await link(user.row('counts mended'), 'List them').click()
    await expect.poll(() => link(user.row('counts mended'), 'Timeline').count(), WAIT).toBe(50)
    expect(await button(user.main, 'Undo…').count()).toBe(0)
    await user.go('Audit')
    await user.main.getByLabel('Id or consumer').fill(demo.mismatchId)
    await button(user.main, 'Filter').click()
    await expect
      .poll(() => user.main.getByRole('row').allInnerTexts(), WAIT)
      .toEqual([expect.anything(), expect.stringContaining('a wrong amount')])
  })
})
