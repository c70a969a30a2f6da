/**
 * Writes the pictures of the console into the README and the guide, from a visit to the demo. It needs Chromium and a build,
 * and takes about two minutes, because the charts fill in real time. The page prefers the font Inter if it is installed.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startDemo } from '../../test/support/console-demo.ts'
import { startChromium } from '../../test/support/services/chromium.ts'
import { savePicture } from './picture.ts'

/** The pictures are in the package. */
const BYTES_MAX = 220_000
const CHART_MS = 40_000

const demo = await startDemo()
const folder = await mkdtemp(join(tmpdir(), 'effectively-once-screenshots-'))
const browser = await startChromium(folder)
try {
  const page = await browser.open(demo.url)
  let bytes = 0
  const save = async (name: string, shown: string, height: number) => {
    const width = 1_200
    await page.setViewportSize({ width, height })
    await page.getByText(shown).first().waitFor()
    await page.mouse.move(0, 0)
    await page.evaluate('document.activeElement.blur(); scrollTo(0, 0); new Promise(requestAnimationFrame)')
    bytes += await savePicture(page, `console-${name}`, { y: 0, width, height })
  }
  const visit = (name: string) => page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name }).click()
  const follow = async (text: string) => {
    await page.getByRole('searchbox').fill(text)
    await page.keyboard.press('Enter')
    await page.getByRole('table', { name: 'Matches' }).getByRole('link').first().click()
  }
  await save('attention', 'Unaccounted calls', 774)
  await follow(`${demo.customer} ${demo.key}`)
  await save('timeline', 'What happened', 900)

  await visit('Messages')
  await page.getByRole('table', { name: 'Causes' }).getByRole('link').first().click()
  await page.getByRole('button', { name: 'Redrive all' }).click()
  await page.getByLabel('Reason').fill('the warehouse is known now')
  await save('messages', 'Dry run', 620)
  await page.keyboard.press('Escape')

  await visit('Statement')
  await page.locator('input[type=file]').setInputFiles(demo.statement)
  await page.getByRole('button', { name: 'Compare' }).click()
  await save('statement', 'Charged twice', 650)

  await visit('System')
  await page.emulateMedia({ colorScheme: 'dark' })
  await page.waitForTimeout(CHART_MS)
  demo.startWorker()
  await page.waitForTimeout(CHART_MS)
  await save('system', 'Rates', 816)
  if (bytes > BYTES_MAX) throw new Error(`the pictures have ${bytes} bytes, limit ${BYTES_MAX}`)
  console.log(`pictures of the console in docs/images, ${bytes} bytes`)
} finally {
  await browser.kill()
  await demo.stop()
  await rm(folder, { recursive: true, force: true, maxRetries: 5 })
}
