/**
 * A private headless Chromium (Debian's package), driven by Playwright. Its profile is a folder that outlives it, so that
 * a browser can be killed and started again where it was.
 */
import { existsSync } from 'node:fs'
import { chromium, type Page } from 'playwright-core'

// The types of Playwright name these. The whole DOM library would let the sources use `window` without a type error.
declare global {
  type Node = { readonly nodeType: number }
  type HTMLElement = Node
  type SVGElement = Node
  type HTMLElementTagNameMap = Record<never, HTMLElement>
}

export interface Chromium {
  /** Opens a tab and waits until the page has loaded. */
  open(url: string): Promise<Page>
  /** Closes the tabs, and empties the storages of the origin of `url`. */
  forget(url: string): Promise<void>
  /** SIGKILL to the browser with all its processes. */
  kill(): Promise<void>
}

const BINARY = ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'].find((path) =>
  existsSync(path),
)
/** The browser looks for no updates, and finds no host but this machine. */
const OFFLINE = [
  '--disable-background-networking',
  '--disable-component-update',
  '--no-proxy-server',
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost',
]

/** Tests pass it to `installedForHeavy`. This file does not, because a script without Vitest uses it too. */
export const hasChromium: boolean = BINARY !== undefined

/** @param profile - Folder with the browser's storages. */
export async function startChromium(profile: string): Promise<Chromium> {
  if (BINARY === undefined) throw new Error('chromium is not installed')
  const args = ['--disable-gpu', ...OFFLINE]
  const context = await chromium.launchPersistentContext(profile, { executablePath: BINARY, args })
  const closed = new Promise((resolve) => context.once('close', resolve))
  const [blank] = context.pages()
  const browser = context.browser()
  if (blank === undefined || browser === null) throw new Error('chromium started without a tab')
  return {
    async open(url) {
      const page = await context.newPage()
      await page.goto(url)
      return page
    },
    async forget(url) {
      for (const page of context.pages()) if (page !== blank) await page.close()
      const session = await context.newCDPSession(blank)
      await session.send('Storage.clearDataForOrigin', { origin: new URL(url).origin, storageTypes: 'all' })
    },
    async kill() {
      if (!browser.isConnected()) return
      const session = await browser.newBrowserCDPSession()
      const { processInfo } = await session.send('SystemInfo.getProcessInfo')
      // Playwright starts the browser as the leader of a process group.
      for (const { type, id } of processInfo) if (type === 'browser') process.kill(-id, 'SIGKILL')
      await closed
    },
  }
}

/** Kills the process of the page, as a crash does. */
export async function crash(page: Page): Promise<void> {
  const session = await page.context().newCDPSession(page)
  const crashed = page.waitForEvent('crash')
  session.send('Page.crash').catch(() => undefined)
  await crashed
  await page.close()
}
