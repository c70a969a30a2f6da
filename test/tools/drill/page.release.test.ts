/** The page of a drill in Chromium. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { drillToken } from '../../../tools/drill/drill.ts'
import { findings } from '../../../tools/drill/report/findings.ts'
import { html } from '../../../tools/drill/report/html.ts'
import { type DrillResult, notRun, resultOf, type WindowResult } from '../../../tools/drill/result.ts'
import type { RunResult } from '../../../tools/drill/run/execute.ts'
import { type Window, windowName } from '../../../tools/drill/run/window.ts'
import { type Chromium, hasChromium, startChromium } from '../../support/services/chromium.ts'
import { installedForHeavy } from '../../support/services/heavy.ts'
import { begin, commit, delivery, insert, step, struck } from './events.ts'
import { DEAD_LINKS, OPEN_ALL, UNREADABLE } from './page-checks.ts'
import { DRILL_MS, drillHandler, statement } from './verdicts.ts'

const canStartChromium = installedForHeavy('chromium', hasChromium)

const FAILING = 'delivered twice before sql:2:insert into orders'
const TAGS = `"'></code></title><img src=x onerror=alert(1)><script>alert(1)</script>`
const LONG = 'customer_subscription_invoices_with_a_name_that_never_ends'
const SECRETS = 'postgres://ann:hunter2@127.0.0.1/db at /home/ann/shop/a.ts:1:1'

describe.skipIf(!canStartChromium)('the page of a drill', { timeout: 90_000 }, () => {
  let folder: string
  let browser: Chromium
  let real: DrillResult
  let run: RunResult
  let pages = 0

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'effectively-once-page-'))
    real = await drillHandler('check-then-insert', { only: [FAILING, 'kill before'] })
    run = real.windows.find(({ name }) => name === FAILING)?.run as RunResult
    browser = await startChromium(join(folder, 'profile'))
  }, DRILL_MS)
  afterAll(async () => {
    await browser?.kill()
    await rm(folder, { recursive: true, force: true, maxRetries: 5 })
  })

  async function open(result: DrillResult): Promise<Page> {
    pages += 1
    const path = join(folder, `${pages}.html`)
    await writeFile(path, html(result, process.cwd()))
    return browser.open(pathToFileURL(path).href)
  }
  const texts = (page: Page, selector: string): Promise<unknown> =>
    page.evaluate(`[...document.querySelectorAll('${selector}')].map((element) => element.textContent.trim())`)
  const ran = (window: Window, changes: Partial<RunResult>): WindowResult =>
    resultOf({ window, name: windowName(window) }, { ...run, ...changes })

  /** Every status, every kind of lane, long labels, and text with tags and secrets wherever a handler can put it. */
  function crowded(): DrillResult {
    const events = [
      delivery(1, `POST /${TAGS}`),
      ...begin(1),
      ...insert(1, LONG),
      ...step(1, 'redis:SET NX', { text: 'OK', durable: true }),
      ...struck(step(1, `sql:${TAGS}`), 'kill'),
      ...step(2, `http:POST /${LONG}`, { text: '500', failed: true }, 'provider'),
      ...step(2, 'http:GET /', { text: TAGS }, 'localhost:4000'),
      { actor: 2, kind: 'death', text: `ends by itself: ${TAGS} ${SECRETS}` } as const,
      ...begin(3),
      ...insert(3),
      ...commit(3),
      ...Array.from({ length: 9 }, () => step(3, 'amqp:publish events', { text: 'confirm', durable: true })).flat(),
      { actor: 3, kind: 'answer', text: `201 ${TAGS} ${SECRETS}`, outcome: 'done' } as const,
    ]
    const deaths = [{ actor: 2, cause: `${TAGS} ${SECRETS}` }]
    const at = statement(TAGS, 'before')
    const windows = [
      ran({ fault: 'kill', at }, { events, deaths, output: `${TAGS}\n${SECRETS}`, counts: { [TAGS]: 2, [LONG]: 0 } }),
      ran({ fault: 'reset', at: statement(LONG, 'before') }, { reached: false }),
      ran({ fault: 'lost', at, second: { fault: 'kill', at, actor: 2 } }, { verdict: 'one effect', deaths }),
      { ...notRun({ window: { fault: 'retention' }, name: TAGS }), error: `${TAGS} ${SECRETS}` },
    ]
    const ending = { endedEarly: 'error', error: `${TAGS} ${SECRETS}` } as const
    return { ...real, ...ending, name: TAGS, windows: [...real.windows, ...windows] }
  }

  test('R48: a finding has its sentence at the top, and a picture with the fault and the count', async () => {
    const page = await open(real)
    const [finding] = findings(real)
    expect(await texts(page, 'h1')).toEqual(['This handler can do its work twice'])
    expect(await texts(page, 'header .fixes p')).toEqual([finding?.sentence.replaceAll('`', '')])
    expect(await texts(page, '#f1 .fix small')).toEqual([expect.stringContaining(finding?.docs ?? '?')])
    expect(await texts(page, '#f1 .guide')).toEqual([expect.stringContaining('create unique index on')])
    expect(await texts(page, '#f1 .lanes b')).toEqual(['Sender', 'Process 1', 'Process 2', 'Database'])
    expect(await texts(page, '#f1 .steps li')).toEqual([
      'Sender to Process 1: POST /orders',
      'Process 1 to Database: select from orders 0 rows',
      'Fault Process 1 is slow just before insert into orders, so another process gets the same delivery.',
      'Sender to Process 2: POST /orders',
      'Process 2 to Database: select from orders 0 rows',
      'Process 2 to Database: insert into orders 1 row committed',
      'Process 2 to Sender: 201 {"id":1}',
      'Process 1 goes on.',
      'Process 1 to Database: insert into orders 1 row committed',
      'Process 1 to Sender: 201 {"id":2}',
    ])
    expect(await texts(page, '#f1 .counts li')).toEqual(['2 effects (promised: 1) ✕ 1 too many'])
  })

  test('R48: every window has a cell that opens its story and its command, whatever its status', async () => {
    const result = crowded()
    const page = await open(result)
    expect(await texts(page, '.cell')).toHaveLength(result.windows.length)
    expect(await page.evaluate(DEAD_LINKS)).toEqual([])
    expect(await texts(page, '.story .replay code')).toEqual(
      result.windows.map((one) => `npx --no effectively-once drill replay ${drillToken(result, one, process.cwd())}`),
    )
    expect(new Set((await texts(page, '.story .badge')) as string[])).toEqual(
      new Set(['✓ passed', '✕ DUPLICATE', '? not reached', '– not run']),
    )
  })

  test('R48: with nine lanes and long labels all text is readable on a phone and a desktop, dark, light and in print', async () => {
    const page = await open(crowded())
    await page.evaluate(OPEN_ALL)
    const screens = [
      [360, 'dark', 'screen'],
      [360, 'light', 'screen'],
      [720, 'dark', 'screen'],
      [1_280, 'light', 'screen'],
      [700, 'dark', 'print'],
    ] as const
    for (const [width, colorScheme, media] of screens) {
      await page.setViewportSize({ width, height: 800 })
      await page.emulateMedia({ colorScheme, media })
      expect(await page.evaluate(UNREADABLE), `${width} ${colorScheme} ${media}`).toEqual([])
      const scheme = await page.evaluate('getComputedStyle(document.body).colorScheme')
      expect(scheme).toBe(media === 'print' ? 'light' : colorScheme)
    }
  })

  test('R48: text of a handler stays text, without passwords or paths, and the page loads nothing', async () => {
    const page = await open(crowded())
    expect(await texts(page, 'img, script, link, [onerror], [src]')).toEqual([])
    expect(await texts(page, 'header .eyebrow b')).toEqual([TAGS])
    const source = await page.content()
    for (const secret of ['hunter2', '/home/ann', process.cwd(), 'url(']) expect(source).not.toContain(secret)
    const script = `document.body.append(Object.assign(document.createElement('script'), { text: 'self.ran = true' }))`
    expect(await page.evaluate(`(${script}, 'ran' in self)`)).toBe(false)
  })

  test('R48: a drill that passes shows a fault that it withstood, and one that ended early does not look passed', async () => {
    const windows = real.windows.filter(({ passed }) => passed)
    const passed = await open({ ...real, windows, passed: true, complete: true })
    expect(await texts(passed, 'header .badge, .notice')).toEqual(['✓ Passed'])
    expect(await texts(passed, '.card .fault')).toEqual([expect.stringContaining('Process 1 is killed')])
    const early = await open({ ...real, windows, endedEarly: 'interrupted' })
    expect(await texts(early, 'header .badge, .notice')).toEqual([
      '– Unfinished',
      expect.stringContaining('interrupted'),
    ])
    const error = await open({ ...real, windows: [], trace: [], endedEarly: 'error', error: 'no database' })
    expect(await texts(error, 'header .badge, .notice pre')).toEqual(['! Error', 'no database'])
  })

  test('R48: the page of 500 windows with long runs is smaller than one megabyte', () => {
    const steps = Array.from({ length: 40 }, (_, number) => insert(1, `table_${number}`)).flat()
    const events = [
      delivery(1),
      ...begin(1),
      ...steps,
      ...struck(commit(1), 'lost'),
      delivery(1),
      ...begin(1),
      ...steps,
    ]
    const windows = Array.from({ length: 500 }, (_, number) =>
      ran({ fault: 'lost', at: statement(`insert into table_${number}`, 'after') }, { events, verdict: 'one effect' }),
    )
    expect(Buffer.byteLength(html({ ...real, windows }, process.cwd()))).toBeLessThan(1_000_000)
  })
})
