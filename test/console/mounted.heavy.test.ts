/** The page of `operatorConsole` with hostile data, other people, a failing database and a proxy. */
import { readFile } from 'node:fs/promises'
import { request } from 'node:http'
import { parse } from 'csv-parse/sync'
import pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import { markId } from '../../src/domain/inbox/message/identity.ts'
import { createOnce } from '../../src/index.ts'
import { deliveryOf, markOf, quarantineOf } from '../../tools/conformance/store/inbox-setup.ts'
import { operatorConsole, type Person } from '../../tools/console/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { tcpProxy } from '../../tools/services/tcp-proxy.ts'
import { migratedDatabase } from '../support/database.ts'
import { listening } from '../support/http/console.ts'
import { sized } from '../support/sized.ts'
import { button, isInstalled, link, shows, visits, WAIT } from './visit.ts'

const PAGES = ['Search', 'Jobs', 'Operations', 'Messages', 'System', 'Statement', 'Audit', 'Attention']
const marked = (field: string) => `"'><img/src=x/onerror=alert(1)>${field}`

async function mount(store: Store<unknown>) {
  const once = createOnce({ store, quiet: true })
  onTestFinished(() => once.close())
  const person: { name: string; role: Person['role'] } = { name: 'ann', role: 'operator' }
  const url = await listening(operatorConsole(once, { authorize: () => person }))
  const quarantine = (ids: string[], { consumer = 'mail', error = 'no address', ...delivery } = {}) =>
    store.inbox.quarantine(
      ids.map((messageId) => {
        const mark = markOf('a', { id: markId(consumer, '', messageId), consumer, messageId })
        return quarantineOf(mark, { reason: 'refused', error, delivery: deliveryOf(delivery) })
      }),
    )
  return { once, person, url, quarantine }
}

async function onPostgres() {
  const database = await migratedDatabase()
  const network = await tcpProxy({ target: { port: Number(new URL(database.url).port) } })
  const pool = new pg.Pool({ connectionString: network.through(database.url) }).on('error', () => {})
  onTestFinished(async () => {
    await pool.end()
    await network.close()
    await database.drop()
  })
  const shop = await mount(postgres(pool) as Store<unknown>)
  const job = shop.once.define('mail', { handler: (_op, _payload: null) => null })
  const startJob = async () => {
    await job.start({ scope: 'acme', key: 'mail-1', payload: null })
    return (await shop.once.admin.find({ scope: 'acme', key: 'mail-1' })).hits[0]?.id ?? ''
  }
  const actors = async (act: 'cancel' | 'discard') => (await shop.once.admin.audit({ act })).map(({ actor }) => actor)
  return { ...shop, network, pool, startJob, actors }
}

describe.skipIf(!isInstalled)('the mounted console', { timeout: 300_000 }, () => {
  const visit = visits()

  test('shows markup in every stored field as text, also in the download', async () => {
    const { once, person, url, quarantine, pool } = await onPostgres()
    person.name = marked('actor')
    const call = () => Promise.reject(new Error(marked('error')))
    const effect = { request: marked('request'), delivery: 'at-most-once', call } as const
    const run = { scope: marked('scope'), key: marked('key'), payload: null }
    const charged = once.run(run, (op) => op.effect('charge', { ...effect, patienceMs: 0 }))
    await expect(charged).rejects.toMatchObject({ code: expect.stringContaining('UNKNOWN') })
    await once.define('mail', { handler: (_op, _payload: null) => null }).start({ ...run, key: 'job' })
    // The library refuses such names, but another writer of the tables may not.
    await pool.query('update effectively_once.operation set kind = $1 where kind is not null', [marked('kind')])
    await pool.query(
      'update effectively_once.step set name = $1, provider_key = $2',
      ['effect', 'provider'].map(marked),
    )
    const transport = JSON.stringify({ headers: { $: 'object', v: [['header', 'value'].map(marked)] } })
    const stored = { topic: marked('topic'), type: marked('topic'), body: Buffer.from(marked('body')), transport }
    await quarantine([marked('id')], { consumer: marked('consumer'), error: marked('error'), ...stored })

    const user = await visit(url)
    async function asText(place: typeof user.main, ...fields: string[]): Promise<void> {
      await shows(place, ...fields.map(marked))
      expect(await user.page.locator('img').count()).toBe(0)
    }
    await asText(user.main, 'scope', 'key', 'kind', 'topic', 'consumer')
    await (await user.search(marked('provider'))).click()
    await asText(user.main, 'scope', 'key', 'effect', 'provider')
    await user.isAccessible()
    await button(user.main, 'Resolve…').first().click()
    await asText(user.dialog, 'effect', 'provider')
    await user.close()
    await button(user.main, 'Finish…').click()
    await user.isAccessible()
    await user.close()
    await button(user.main, 'Read data…').click()
    await user.isAccessible()
    await user.confirm('Read', marked('reason'))
    await asText(user.dialog, 'effect')
    await user.close()
    await user.go('Jobs')
    await asText(user.main, 'kind', 'scope')
    await user.go('Operations')
    await asText(user.main, 'kind')
    await user.isAccessible()
    await user.go('Messages')
    await link(user.main, 'Refused by the handler').click()
    await asText(user.main, 'id', 'topic', 'consumer', 'error')
    await user.isAccessible()
    await link(user.main, marked('id')).click()
    await shows(user.main, 'What happened')
    await button(user.main, 'Read body…').click()
    await user.confirm('Read')
    await asText(user.dialog, 'body', 'header', 'value')
    await user.close()
    await user.go('Audit')
    await asText(user.main, 'actor', 'reason')

    await user.go('Statement')
    const cells = [marked('cell'), '=1+1', '12.50', 'EUR', new Date(Date.now() - 86_400_000).toJSON()]
    const csv = `id,reference,amount,currency,created\n${cells.map((one) => `"${one.replaceAll('"', '""')}"`).join()}\n`
    const file = { name: 'a<b>.csv', mimeType: 'text/csv', buffer: Buffer.from(csv) }
    await user.main.getByLabel('choose a file').setInputFiles(file)
    await button(user.main, 'Compare').click()
    await asText(user.row('Unknown to us'), 'cell')
    await shows(user.main, 'probably misread, because nothing in it matches', 'Move no money')
    const [download] = await Promise.all([user.page.waitForEvent('download'), button(user.main, /^Download/).click()])
    expect(parse(await readFile(await download.path()))[1]).toEqual(
      expect.arrayContaining([`'${marked('cell')}`, "'=1+1"]),
    )
  })

  test('proposes the period of the rows, takes a zone and an edge, and offers no act beyond the rows', async () => {
    const { once, url } = await onPostgres()
    const facts = { amount: 100, currency: 'EUR', reference: 'order-7', direction: 'in' } as const
    await once.run({ scope: 'acme', key: 'k', payload: null }, (op) =>
      op.effect('charge', { request: null, delivery: 'keyed', facts, call: () => ({ id: 'ch_7' }) }),
    )
    const user = await visit(`${url}/#/statement`)
    const field = (label: string) => user.main.getByLabel(label, { exact: true })
    const buffer = Buffer.from('id,created\na,2020-03-01 00:21:05\nb,2020-03-01 23:22:07\n')
    await user.main.getByLabel('choose a file').setInputFiles({ name: 'day.csv', mimeType: 'text/csv', buffer })
    expect(await field('Until').inputValue()).toBe('2020-03-02T08:22:07')
    await user.main.getByText('Numbers, dates and rows').click()
    await field('Time zone').fill('Europe/Berlin')
    await expect.poll(() => field('From').inputValue(), WAIT).toBe('2020-03-01T00:21:05')
    await field('Until').fill('2099-01-01T00:00')
    await field('Edge in minutes').fill('60')
    await button(user.main, 'Compare').click()
    await shows(user.main.getByRole('table', { name: 'Not checked' }), 'order-7 · ch_7')
    expect(await user.main.textContent()).toMatch(/2020-02-29T23:21:05.*2098-12-31T23:00:00.*--edge-ms 3600000/)
    expect(await button(user.main, 'Account for it…').count()).toBe(0)
  })

  test("shows a viewer no act, and answers 403 to an operator's dialog after the role is lost", async () => {
    const { person, url, quarantine, startJob, actors } = await onPostgres()
    await quarantine(['m-1'])
    const id = await startJob()
    const user = await visit(`${url}/#/timeline?id=${id}`)
    await button(user.main, 'Abort…').click()
    await shows(user.dialog, 'Dry run')
    person.role = 'viewer'
    const [response] = await Promise.all([user.page.waitForResponse(/ask=act$/), user.confirm('Abort')])
    await shows(user.dialog.getByRole('alert'), /operator/)
    expect([response.status(), await actors('cancel')]).toEqual([403, []])
    await user.close()
    for (const [place, text] of [
      [`timeline?id=${id}`, 'What happened'],
      ['messages?waiting=false', 'm-1'],
      ['timeline?messageId=m-1', 'Next'],
      ['operations?waiting=true', id],
      ['statement', 'Only operators'],
    ] as const) {
      await user.page.goto(`${url}/#/${place}`)
      await shows(user.main, text)
      expect(await user.main.getByRole('button').allInnerTexts()).toEqual([])
    }
  })

  test('acts once after a double click and a lost answer', async () => {
    const { url, startJob, actors } = await onPostgres()
    const user = await visit(`${url}/#/timeline?id=${await startJob()}`)
    await button(user.main, 'Abort…').click()
    await user.dialog.getByLabel('Reason').fill('ticket 7')
    await user.page.route(/ask=act$/, (route) => route.fetch().then(() => route.abort()), { times: 1 })
    await button(user.dialog, 'Abort').click()
    await shows(user.dialog, 'does not answer')
    await button(user.dialog, 'Abort').dblclick()
    await shows(user.dialog, 'Done')
    expect(await actors('cancel')).toEqual(['ann'])
  })

  test('refuses an act on a row that has changed since its dry run', async () => {
    const { once, url, startJob, actors } = await onPostgres()
    const id = await startJob()
    const user = await visit(`${url}/#/timeline?id=${id}`)
    await button(user.main, 'Abort…').click()
    await shows(user.dialog, 'Dry run')
    await once.admin.cancel({ id }, { actor: 'bob', reason: 'first' })
    await user.confirm('Abort')
    await shows(user.dialog, 'Nothing was changed', 'It has changed')
    expect(await actors('cancel')).toEqual(['bob'])
  })

  test.for([
    [
      'is newer, although a counted one has gone',
      `delete from effectively_once.inbox_quarantine where message_id = 'm-1'`,
      1,
    ],
    ['is older than the counted ones', `update effectively_once.inbox_quarantine set quarantined_at = '2026-01-01'`, 2],
  ] as const)('leaves a message that came after the dry run of a bulk act and %s', async ([, change, done]) => {
    const { once, url, quarantine, pool } = await onPostgres()
    await quarantine(['m-1', 'm-2'])
    const user = await visit(`${url}/#/messages`)
    await button(user.main, 'Discard all…').click()
    await shows(user.dialog, 'Discard 2')
    await quarantine(['m-late'])
    await pool.query(change)
    await user.confirm('Discard 2')
    await shows(user.main, `Finished: ${done} of`)
    expect((await once.admin.quarantined()).inbox.map(({ messageId }) => messageId)).toEqual(['m-late'])
  })

  test('keeps the story of a message that was opened from Attention and then redriven', async () => {
    const { url, quarantine } = await onPostgres()
    await quarantine(['m-1'])
    const user = await visit(url)
    await link(user.main, 'Open').click()
    await user.page.waitForURL(/messageId=m-1$/)
    await button(user.main, 'Redrive…').click()
    await user.confirm('Redrive')
    await shows(user.dialog, 'Done')
    await user.page.reload()
    await shows(user.main, 'What happened')
  })

  if (sized(false, false, true)) {
    test('keeps its last answer while the database is away, and recovers without a reload', async () => {
      const { url, quarantine, network } = await onPostgres()
      await quarantine(['m-1'])
      const user = await visit(`${url}/#/messages?waiting=false`)
      await shows(user.main, 'm-1')
      network.refuse()
      network.cut()
      await shows(user.main, 'You see the last answer', 'm-1')
      await button(user.main, 'Discard…').click()
      await user.dialog.getByRole('alert').waitFor()
      await network.pass()
      await user.confirm('Discard')
      await shows(user.dialog, 'Done')
      await user.close()
      await shows(user.main, 'None left')
      await expect.poll(() => user.main.getByRole('alert').count(), WAIT).toBe(0)
    })

    test('keeps scroll position and input while it polls and after Back, and opens a new page at its top', async () => {
      const { url, quarantine } = await onPostgres()
      await quarantine(Array.from({ length: 20 }, (_, index) => `m-${index}`))
      const user = await visit(`${url}/#/messages?waiting=false`)
      const { page } = user
      const scrolled = () => page.evaluate<number>('scrollY')
      // So wide that no cell wraps: else a new row changes the height of the others, and the browser moves with them.
      await page.setViewportSize({ width: 1_920, height: 300 })
      await page.getByRole('searchbox').fill('half a wo')
      await button(user.row('m-15'), 'Discard…').click()
      await user.dialog.getByLabel('Reason').fill('half a rea')
      const before = await scrolled()
      await quarantine(['m-new'])
      await shows(user.main, 'm-new')
      const typed = [await page.locator('[type=search]').inputValue(), await page.locator(':focus').inputValue()]
      expect([before > 300, await scrolled(), ...typed]).toEqual([true, before, 'half a wo', 'half a rea'])
      await user.close()
      for (const _ of ['first read', 'kept answer']) {
        await link(user.main, 'm-15').click()
        await shows(user.main, 'What happened')
        expect(await scrolled()).toBe(0)
        await page.goBack()
        await shows(user.main, 'm-new')
        await expect.poll(scrolled, WAIT).toBe(before)
      }
    })

    test('works by keyboard behind a proxy that takes a prefix off', async () => {
      const { url, startJob, actors } = await onPostgres()
      await startJob()
      const proxy = await listening((incoming, response) => {
        const { method, headers, url: path = '' } = incoming
        if (!path.startsWith('/tools/once')) return void response.writeHead(404).end()
        const sent = request(url + path.replace(/^\/tools\/once\/?/, '/'), { method, headers }, (answer) =>
          answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
        )
        incoming.pipe(sent.on('error', () => response.destroy()))
      })
      const user = await visit(`${proxy}/tools/once`)
      const { keyboard } = user.page
      const focused = user.page.locator(':focus')
      async function tabTo(name: string): Promise<void> {
        await expect.poll(() => keyboard.press('Tab').then(() => focused.allInnerTexts()), WAIT).toEqual([name])
        await keyboard.press('Enter')
      }
      await shows(user.main, 'Checked at')
      await keyboard.press('Control+k')
      await keyboard.type('acme mail-1\n')
      await shows(user.main, 'Matches')
      await tabTo('mail')
      await shows(user.main, 'What happened')
      await tabTo('Abort…')
      await shows(user.dialog, 'Dry run')
      await keyboard.press('Escape')
      await shows(focused, /^Abort…$/)
      await keyboard.press('Enter')
      await shows(user.dialog, 'Dry run')
      const reopened = `(async (closing) => {
      const told = new Promise((resolve) => closing.addEventListener('close', resolve))
      closing.querySelector('.close').click()
      await null
      document.activeElement.click()
      await told
    })(document.querySelector('dialog'))`
      await user.page.evaluate(reopened)
      await shows(user.dialog, 'Dry run')
      await keyboard.type('no mouse\n')
      await shows(user.dialog, 'Done')
      expect(await actors('cancel')).toEqual(['ann'])
    })

    test('shows what the memory store lacks as absent, and not as an error', async () => {
      const { url, quarantine } = await mount(memory())
      await quarantine(['m-1'])
      const user = await visit(url)
      const alerts = () => user.main.getByRole('alert').allInnerTexts()
      for (const name of PAGES) {
        await user.go(name)
        expect(await alerts(), name).toEqual([])
        if (name === 'Search' || name === 'Statement') await user.isAccessible()
      }
      await user.go('Statement')
      const file = {
        name: 'a.csv',
        mimeType: 'text/csv',
        buffer: Buffer.from('id,created\nch_1,2026-03-01T10:00:00Z\n'),
      }
      await user.main.getByLabel('choose a file').setInputFiles(file)
      await user.main.getByLabel('Effect').fill('charge')
      await button(user.main, 'Compare').click()
      await shows(user.main, 'This store cannot list the calls')
      expect(await alerts()).toEqual([])
      await user.search('acme order-1')
      await shows(user.main, 'Nothing found')
      await user.page.goto(`${url}/#/timeline?messageId=m-1`)
      await shows(user.main, 'quarantine')
      expect(await alerts()).toEqual([])
    })

    test("shows times in the reader's zone, with UTC on hover", async () => {
      const { url, quarantine, pool } = await onPostgres()
      await quarantine(['m-1'])
      await pool.query(`update effectively_once.inbox_quarantine set quarantined_at = '2026-03-01T20:15:30Z'`)
      const user = await visit(`${url}/#/messages?waiting=false`)
      await shows(user.row('m-1').getByTitle('2026-03-01 20:15:30.000 UTC'), 'Mar 2, 05:15:30')
    })
  }
})
