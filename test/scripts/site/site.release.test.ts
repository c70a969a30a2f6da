/** The site that `npm run docs` builds, as files and in Chromium. */
import { execFile } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { preview } from 'vite'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { entryPoints } from '../../../scripts/build/entry-points.ts'
import { SITE } from '../../../scripts/site/folders.ts'
import { type Chromium, hasChromium, startChromium } from '../../support/services/chromium.ts'
import { installedForHeavy } from '../../support/services/heavy.ts'

const apiPage = (path: string): string => readFileSync(`${SITE}/api/${path}.html`, 'utf8')

beforeAll(async () => {
  await promisify(execFile)('npm', ['run', 'docs'], { env: { ...process.env, NODE_ENV: 'production' } })
}, 1_200_000)

test.for(entryPoints())(
  'the API reference links every value that $specifier exports',
  async ({ specifier, module }) => {
    const names = Object.keys(await import(pathToFileURL(module).href))
    const index = apiPage(`${specifier}/index`)
    expect(names.filter((name) => !index.includes(`>${name}</a>`))).toEqual([])
  },
)

test('a method has its signature and the class of its error', () => {
  const text = apiPage('effectively-once/interfaces/LiveAdmin').replaceAll(/<[^>]*>/g, '')
  expect(text).toContain('redriveMessages(reference: QuarantineReference, act: DryRunOptions)')
  expect(text).toContain('TypeError: actor or reason is missing')
})

test('no API page cites an id such as "(I3)"', () => {
  const cited = readdirSync(`${SITE}/api`, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.html'))
    .flatMap((path) => readFileSync(`${SITE}/api/${path}`, 'utf8').match(/\([A-Z]{1,2}\d+[,)]/g) ?? [])
  expect(cited).toEqual([])
})

describe.skipIf(!installedForHeavy('chromium', hasChromium))('the search', { timeout: 120_000 }, () => {
  let browser: Chromium
  let url: string

  beforeAll(async () => {
    const profile = mkdtempSync(join(tmpdir(), 'site-'))
    const server = await preview({
      base: '/any/path/',
      build: { outDir: SITE },
      preview: { host: '127.0.0.1', port: 0 },
    })
    url = server.resolvedUrls?.local[0] ?? ''
    browser = await startChromium(profile)
    return async () => {
      await browser.kill()
      await server.close()
      rmSync(profile, { recursive: true, maxRetries: 5 })
    }
  }, 120_000)

  test.for([
    ['How do I use it with Prisma?', 'requests/orms.html#prisma'],
    ['How long are keys kept?', 'requests/routes.html#how-long-keys-are-kept'],
    ['run a job every night', 'jobs/schedules.html'],
    ['Why do I get a 409?', 'requests/routes.html#what-a-retry-gets'],
    ['verify a Stripe webhook', 'requests/webhooks.html#receive-stripes-events'],
    ['How do I retry a failed job?', 'jobs/jobs.html#failures-and-retries'],
    ['run a cron job', 'jobs/schedules.html'],
    ['Does it work with PgBouncer?', 'databases/postgres.html#pipelining'],
    ['publish an event to Kafka', 'events/kafka.html'],
    ['delete personal data GDPR', 'operate/data.html'],
    ['graceful shutdown', 'operate/deploy.html#shutdown'],
    ['debounce a job', 'jobs/jobs.html#delay-or-debounce-a-job'],
    ['how many connections do I need', 'databases/postgres.html#the-size-of-a-pool'],
    ['undo a payment when a later step fails', 'payments/refunds.html'],
    ['leaseMs', 'reference/options.html'],
    ['redriveMessages', 'LiveAdmin.html#redrivemessages'],
  ] as const)('"%s" finds %s among the first five results, without asking another host', async ([question, answer]) => {
    const page = await browser.open('about:blank')
    onTestFinished(() => page.close())
    const requests: string[] = []
    page.on('request', (request) => requests.push(request.url()))
    await page.goto(url)
    // The page's script writes the outline, so the key works from then on.
    await page.waitForSelector('.outline-link', { state: 'attached' })
    await page.keyboard.press('/')
    await page.fill('#localsearch-input', question)
    await page.waitForSelector('a.result mark', { state: 'attached' })

    const results = (await page.locator('a.result').all()).slice(0, 5)
    const links = await Promise.all(results.map((result) => result.getAttribute('href')))
    expect(links.join('\n')).toContain(answer)
    expect(requests.filter((request) => !request.startsWith(url))).toEqual([])
  })
})
