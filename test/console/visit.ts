/** A visitor of the console in Chromium, who finds things by their roles and visible names. */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Locator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest'
import { type Chromium, hasChromium, startChromium } from '../support/services/chromium.ts'
import { installedForHeavy } from '../support/services/heavy.ts'

export const isInstalled: boolean = installedForHeavy('chromium', hasChromium)
/** Only what hangs meets it. */
export const WAIT = { timeout: 90_000 } as const

const AXE = createRequire(import.meta.url).resolve('axe-core/axe.min.js')
const DESK = { width: 1_280, height: 800 }
export const PHONE = { width: 360, height: 740 }
const RULES = { runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'], resultTypes: ['violations'] }
const VIOLATIONS = `axe.run(${JSON.stringify({ ...RULES, preload: false })}).then(({ violations }) =>
  violations.flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => [id, html, failureSummary].join(' '))))`

/** Starts a browser for the file. A visit fails its test after a page error, a CSP violation or a request to another host. */
export function visits(): (url: string) => Promise<Visit> {
  let [folder, browser] = ['', undefined as Chromium | undefined]
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'effectively-once-console-'))
    browser = await startChromium(folder)
  })
  afterAll(async () => {
    await browser?.kill()
    await rm(folder, { recursive: true, force: true, maxRetries: 5 })
  })
  return async (url) => {
    const page = await (browser ?? expect.unreachable()).open('about:blank')
    const faults: string[] = []
    page.setDefaultTimeout(WAIT.timeout)
    page.on('pageerror', (error) => faults.push(String(error)))
    page.on('request', (sent) => new URL(sent.url()).origin === new URL(url).origin || faults.push(sent.url()))
    await page.exposeFunction('violated', (rule: string) => faults.push(rule))
    await page.addInitScript(`addEventListener('securitypolicyviolation', (one) => violated(one.violatedDirective))`)
    onTestFinished(async () => {
      await page.close()
      expect(faults).toEqual([])
    })
    await page.setViewportSize(DESK)
    await (await page.context().newCDPSession(page)).send('Emulation.setTimezoneOverride', { timezoneId: 'Asia/Tokyo' })
    await page.goto(url)
    return new Visit(page)
  }
}

export async function shows(place: Locator, ...texts: (string | RegExp)[]): Promise<void> {
  for (const text of texts) await expect.poll(() => place.innerText(), WAIT).toMatch(text)
}

export const button = (place: Locator, name: string | RegExp): Locator =>
  place.getByRole('button', { name, exact: true })
export const link = (place: Locator, name: string | RegExp): Locator => place.getByRole('link', { name, exact: true })

export class Visit {
  readonly page: Page
  readonly main: Locator
  readonly dialog: Locator

  constructor(page: Page) {
    this.page = page
    this.main = page.getByRole('main')
    this.dialog = page.getByRole('dialog')
  }

  row(text: string | RegExp): Locator {
    return this.main.getByRole('row').filter({ hasText: text })
  }

  async go(name: string): Promise<void> {
    await this.page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name }).click()
    await this.main.getByRole('heading', { name, level: 1 }).waitFor()
    await this.loaded()
  }

  async loaded(): Promise<void> {
    await expect.poll(() => this.page.getByRole('status', { name: 'Loading' }).count(), WAIT).toBe(0)
  }

  /** Returns the link of the first match. */
  async search(text: string): Promise<Locator> {
    await this.page.getByRole('searchbox').fill(text)
    await this.page.keyboard.press('Enter')
    await this.main.getByRole('heading', { name: 'Search', level: 1 }).waitFor()
    await this.loaded()
    return this.main.getByRole('table', { name: 'Matches' }).getByRole('link').first()
  }

  async confirm(verb: string | RegExp, reason = 'ticket 7'): Promise<void> {
    await this.dialog.getByLabel('Reason').fill(reason)
    await button(this.dialog, verb).click()
  }

  async close(): Promise<void> {
    await button(this.dialog, 'Close').click()
    await this.dialog.waitFor({ state: 'hidden' })
  }

  /** WCAG 2.2 AA, no sideways scrolling, and no table beyond its card: dark on a phone, then light at a desk. */
  async isAccessible(): Promise<void> {
    const { page } = this
    await this.loaded()
    if ((await page.evaluate('typeof axe')) === 'undefined') await page.evaluate(await readFile(AXE, 'utf8'))
    for (const [colorScheme, size] of [['dark', PHONE] as const, ['light', DESK] as const]) {
      await page.setViewportSize(size)
      await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' })
      await expect.poll(() => page.evaluate('document.documentElement.style.colorScheme'), WAIT).toBe(colorScheme)
      const where = `${await page.title()}, ${colorScheme}`
      const tooWide = `[...document.querySelectorAll('html, main, dialog, .dialog-body')]
        .filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.tagName + ' ' + one.scrollWidth)`
      const outOfCard = `[...document.querySelectorAll('.card table')]
        .filter((one) => one.getBoundingClientRect().right > one.closest('.card').getBoundingClientRect().right + 1)
        .map((one) => one.ariaLabel)`
      expect.soft(await page.evaluate(outOfCard), where).toEqual([])
      expect.soft(await page.evaluate(VIOLATIONS), where).toEqual([])
      expect.soft(await page.evaluate(tooWide), where).toEqual([])
    }
  }
}
