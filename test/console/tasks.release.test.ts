/** The tasks of an operator in one demo, each from the first page. Axe checks the pages and dialogs on the way. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type ConsoleDemo, startDemo } from '../support/console-demo.ts'
import { createDatabase } from '../support/database.ts'
import { button, isInstalled, link, shows, visits, WAIT } from './visit.ts'

/** A slow machine could need more than the 30 seconds that remain for `undo`. */
async function holdJobs(url: string): Promise<void> {
  const client = new pg.Client(url)
  await client.connect()
  const { rows } = await client.query(`select nspname from pg_namespace where nspname like '%demo%'`)
  await client.query(`update ${client.escapeIdentifier(rows[0].nspname)}.operation
    set due_at = due_at + interval '1 hour' where kind = 'pay' and due_at > now()`)
  await client.end()
}

describe.skipIf(!isInstalled)('a new user of the demo', { timeout: 300_000 }, () => {
  const visit = visits()
  let database: Awaited<ReturnType<typeof createDatabase>>
  let demo: ConsoleDemo
  beforeAll(async () => {
    database = await createDatabase()
    demo = await startDemo(database.url)
  }, 300_000)
  afterAll(async () => {
    await demo?.stop()
    await database.drop()
  })

  test('sees what needs a person, oldest first, and since when', async () => {
    const user = await visit(demo.url)
    await shows(
      user.main,
      'Calls with an unknown result',
      'Parked operations',
      'Unaccounted calls',
      'Jobs without a worker',
    )
    await shows(user.row('stock.counted.v1'), '1,000 messages', /\d+ (s|min|h) ago/)
    await shows(user.main, /Messages in quarantine.*Parked operations.*unknown result.*Jobs without a worker/s)
    await shows(user.row('refund').first(), /Error at \S+:\d+/)
    await user.isAccessible()
  })

  test('tells from customer and key how often the request came and the card was charged', async () => {
    const user = await visit(demo.url)
    const match = await user.search(`${demo.customer} ${demo.key}`)
    await user.isAccessible()
    await match.click()
    await shows(user.main, /The request came\s+4 times\s+2 replayed, 1 refused/i, /charge\s+Took effect\s+sent once/i)
    await shows(user.main, 'Repeat', 'Crash', 'In doubt')
    await user.isAccessible()
  })

  test.for(['order', 'providerKey', 'reference'] as const)('reaches the order from its %s', async (clue) => {
    const user = await visit(demo.url)
    await (await user.search(demo[clue])).click()
    await shows(user.main, demo.customer, 'POST /orders')
    // An order's number and a provider key lead to the job, whose story begins with a link to the request.
    if (clue !== 'reference') await link(user.main.getByRole('listitem'), /./).first().click()
    await shows(user.main, `/orders/${demo.order}`)
  })

  test("is stopped when too early, and resolves an unknown call beside the provider's last answer", async () => {
    const user = await visit(demo.url)
    await (await user.search(demo.unknownOrder)).click()
    await button(user.main, 'Resolve…').click()
    await shows(user.dialog, demo.unknownProviderKey, 'answered "still unknown"')
    await user.dialog.getByLabel('It was not applied').check()
    await shows(user.dialog.getByRole('alert'), 'too early')
    expect(await button(user.dialog, 'Resolve').isDisabled()).toBe(true)
    await user.isAccessible()
    await user.dialog.getByLabel('It took effect').check()
    await user.dialog.getByLabel('Result').fill(JSON.stringify({ id: demo.chargeId }))
    await user.confirm('Resolve', 'seen at the provider')
    await shows(user.dialog, 'Done')
    await holdJobs(database.url)
  })

  test('undoes that act before the worker continues', async () => {
    const user = await visit(demo.url)
    await user.go('Audit')
    await button(user.row('seen at the provider'), 'Undo…').click()
    await user.confirm('Undo', 'the wrong order')
    await shows(user.dialog, 'Done')
    await user.isAccessible()
    await user.close()
    await shows(user.row('the wrong order'), 'demo')
    await user.isAccessible()
    await user.go('Attention')
    await shows(user.main.getByRole('table', { name: 'Calls with an unknown result' }), /2 (calls|operations)/)
  })

  test('reads a quarantined body, which is audited, and sees which members differ', async () => {
    const user = await visit(demo.url)
    await link(user.row('order.paid.v1'), 'Open').click()
    await shows(user.main, demo.mismatchId, 'quarantine')
    expect(await user.main.innerText()).not.toContain('CHF')
    await button(user.main, 'Read body…').click()
    await user.confirm('Read', 'a complaint')
    await shows(user.dialog, '"currency":"CHF"', /other content\s+.*cents.*currency/)
    await user.isAccessible()
    await user.close()
    await user.go('Audit')
    await shows(user.row('a complaint'), 'read', 'demo')
  })

  test('redrives 1,000 messages of one cause: previews, tries one, watches, stops and resumes', async () => {
    const user = await visit(demo.url)
    await link(user.row('stock.counted.v1'), 'List').click()
    const cause = user.main.getByRole('table', { name: 'Causes' }).getByRole('row', { name: 'stock.counted.v1' })
    await button(cause, 'Redrive all…').click()
    await shows(user.dialog, 'Redrive 1,000', / at \S+:\d+/)
    await user.isAccessible()
    await user.confirm('Try one')
    await shows(user.dialog, /The one that was tried\s+applied/i)
    // At this rate the act outlasts WAIT, so Stop comes in time on any machine.
    await user.dialog.getByLabel('Rate').selectOption('10')
    await button(user.dialog, 'Redrive 999').click()
    const panel = user.main.getByRole('region', { name: 'Bulk act' })
    await shows(panel, /Running: [1-9]\d* of 999 done/)
    await button(panel, 'Stop').click()
    await shows(panel, 'Stopped')
    await shows(cause, /\s[1-9]\d?\d?\s/)
    const done = Number(/(\d+) of 999/.exec(await panel.innerText())?.[1])
    await shows(panel, `Stopped after ${done} of 999`)
    await shows(cause, new RegExp(`\\s${999 - done}\\s`))
    await user.page.route(/ask=bulk$/, (route) =>
      route.continue({ postData: route.request().postData()?.replace('"perSecond":10', '$&00') ?? '' }),
    )
    const [resumed] = await Promise.all([user.page.waitForRequest(/ask=bulk$/), button(panel, 'Resume').click()])
    expect(JSON.parse(resumed.postData() ?? '{}')).toMatchObject({ limit: 999 - done })
    await shows(panel, 'Finished')
    await shows(user.main, 'None left')
    await user.isAccessible()
  })

  test('finds the missing worker and binding, and sees the backlog drain', async () => {
    const user = await visit(demo.url)
    await shows(user.main.getByRole('table', { name: 'Events that no queue takes' }), 'order.returned.v1')
    await link(user.row('label.print'), 'Processes').click()
    const processes = user.main.getByRole('table', { name: 'Processes' })
    await shows(processes, 'refund')
    expect(await processes.innerText()).not.toContain('label.print')
    const due = async () => Number(/Jobs due\s+(\d+)/i.exec(await user.main.innerText())?.[1])
    expect(await due()).toBeGreaterThanOrEqual(60)
    demo.startWorker()
    await user.isAccessible()
    await shows(processes, 'label.print')
    await expect.poll(due, WAIT).toBeLessThan(60)
  })

  test('reads the message of the error that has parked a job', async () => {
    const user = await visit(demo.url)
    await link(user.main.getByRole('table', { name: 'Parked operations' }), 'Open').click()
    await button(user.main, 'Read error…').click()
    await user.confirm('Read')
    await shows(user.dialog, 'the account for refunds is not set')
  })

  test("sees a second charge in a customer's list", async () => {
    const user = await visit(demo.url)
    await user.search(demo.paidTwice)
    await expect.poll(() => user.row(/order-1000.*more than once/is).count(), WAIT).toBe(4)
  })

  test("runs one of thousands of delayed jobs now, and previews the abort of one customer's", async () => {
    const user = await visit(demo.url)
    await user.go('Jobs')
    await user.main.getByLabel('Kind').fill('review.remind')
    await user.main.getByLabel('Customer').fill('acme')
    await button(user.main, 'Filter').click()
    await button(user.main, 'Abort all…').click()
    await shows(user.dialog, 'Abort 850', `--scope '["acme"]'`)
    await user.close()
    await user.isAccessible()
    await button(user.row('review.remind').first(), 'Run now…').click()
    await shows(user.dialog, 'A worker runs it now, instead of in')
    await user.confirm('Run now')
    await shows(user.dialog, 'Done')
    await user.close()
    await user.main.getByLabel('State').selectOption('Succeeded')
    await button(user.main, 'Filter').click()
    await shows(user.main.getByRole('table'), /review.remind.*succeeded/is)
  })

  test('aborts a hanging job', async () => {
    const user = await visit(demo.url)
    await link(user.row('invoices.export'), 'Open').click()
    await button(user.main, 'Abort…').click()
    await shows(user.dialog, 'A process is working on it', 'effectively-once cancel')
    await user.confirm('Abort')
    await shows(user.dialog, 'Done')
    await user.close()
    await shows(user.main, /State\s+rejected/i)
  })

  test('compares yesterday with a statement, and accounts for a double charge', async () => {
    const user = await visit(demo.url)
    await user.go('Statement')
    await user.main.getByLabel('choose a file').setInputFiles(demo.statement)
    await button(user.main, 'Compare').click()
    await shows(user.row('Charged twice'), demo.chargedTwice)
    // On a phone the navigation would be half scrolled away, and count as too small a target.
    await user.page.evaluate('scrollTo(0, 0)')
    await user.isAccessible()
    await button(user.row('Charged twice'), 'Account for it…').click()
    await user.confirm('Account for it', 'refunded')
    await shows(user.dialog, 'Done')
    await user.close()
    await button(user.main, 'Compare').click()
    await shows(user.main, 'No difference')
  })
})
