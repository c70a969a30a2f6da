/** A developer finds a planted bug in a browser. */
import { describe, expect, test } from 'vitest'
import { operatorConsole } from '../../tools/console/index.ts'
import { Failing, HERE, MARKER, mailBug, taxBug } from '../admin/inspection/failure-locations.cases.ts'
import { listening } from '../support/http/console.ts'
import { onPostgres } from '../support/scenes/list.ts'
import { button, isInstalled, link, shows, visits } from './visit.ts'

describe.skipIf(!isInstalled)('the console', { timeout: 300_000 }, () => {
  const visit = visits()

  test('shows the line of a bug, reveals its stack as text, and redrives its jobs', async (context) => {
    const shop = new Failing((await onPostgres(context)).store, { errorDetails: true })
    const [id, , other] = await shop.jobs([taxBug, taxBug, mailBug], { failuresMax: 2 })
    const messageId = await shop.message(taxBug)
    const url = await listening(operatorConsole(shop.once, { authorize: () => ({ name: 'ann', role: 'operator' }) }))
    const user = await visit(url)
    await shows(user.main, HERE)
    for (const [query, figure] of [
      [`messageId=${messageId}`, /in quarantine/],
      [`id=${id}`, /Failed attempts\s+2/i],
    ] as const) {
      await user.page.goto(`${url}/#/timeline?${query}`)
      await shows(user.main, figure, HERE)
      expect(await user.main.innerText()).not.toContain(MARKER)
      await button(user.main, 'Read error…').click()
      await user.confirm('Read')
      await shows(user.dialog, MARKER, '<img src=x>\\u{1b}', 'The audit log has recorded this')
      await user.close()
    }
    await user.isAccessible()
    await user.go('Operations')
    await link(user.main, HERE).first().click()
    await user.main.getByRole('table', { name: 'Rows' }).waitFor()
    await user.isAccessible()
    await button(user.main, 'Redrive all…').last().click()
    await user.confirm('Redrive 2')
    await shows(user.main, 'Finished: 2 of 2')
    expect(await shop.once.admin.unfinished()).toMatchObject([{ id: other }])
  })
})
