/** The reading paths of the manual stay short. Words are counted as `wc -w` does, with code. */
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { expect, test } from 'vitest'
import { exampleFiles } from '../../scripts/docs/examples.ts'
import { linksOf } from '../../scripts/docs/markdown.ts'

const ONE_ROUTE = ['README.md', 'docs/start/first-route.md', 'docs/guides/http.md']
const SHOP = [
  ...ONE_ROUTE,
  'docs/integrations/fastify.md',
  'docs/start/service.md',
  ...['effects', 'jobs', 'webhooks', 'listeners', 'schedules', 'testing'].map((name) => `docs/guides/${name}.md`),
  'docs/operate/deployment.md',
]
const SUBSCRIPTIONS = ['subscriptions', 'webhooks', 'http'].map((name) => `docs/guides/${name}.md`)

/** One route on Next.js needs its page only up to here. */
const AFTER_ROUTE = '\n## A webhook\n'

const textOf = (page: string) => readFileSync(page, 'utf8').split(AFTER_ROUTE)[0]
const wordsOf = (pages: readonly string[]): number =>
  pages.reduce((sum, page) => sum + (textOf(page)?.match(/\S+/g)?.length ?? 0), 0)

test.for(['express', 'fastify', 'hono', 'koa', 'nestjs', 'nextjs', 'node-http'])(
  'one route with an ORM on %s takes at most 3,500 words of reading',
  (framework) => {
    expect(wordsOf([...ONE_ROUTE, `docs/integrations/${framework}.md`])).toBeLessThanOrEqual(3_500)
  },
)

test('an e-mail job takes at most 900 words of reading', () => {
  expect(wordsOf(['docs/start/first-job.md'])).toBeLessThanOrEqual(900)
})

test('a shop with payments, webhooks, listeners and a schedule takes at most 10,500 words of reading', () => {
  expect(wordsOf(SHOP)).toBeLessThanOrEqual(10_500)
})

test('subscriptions with dunning take at most 6,000 words of reading', () => {
  expect(wordsOf(['README.md', 'docs/start/first-job.md', ...SUBSCRIPTIONS])).toBeLessThanOrEqual(6_000)
})

test('a checkout that waits for its webhook takes at most 3,000 words of reading', () => {
  expect(wordsOf(['README.md', 'docs/guides/checkout.md'])).toBeLessThanOrEqual(3_000)
})

test('its job, its refund and its webhook route have fewer than 80 lines together', () => {
  const blocks = readFileSync('docs/guides/checkout.md', 'utf8').match(
    /(?<=#(?:checkout|refund|webhook)\n).*?(?=\n```)/gs,
  )
  expect(blocks).toHaveLength(3)
  expect(blocks?.join('\n').split('\n').length).toBeLessThan(80)
})

test('the job and the webhook of a subscription have fewer than 60 lines together', () => {
  const blocks = readFileSync('docs/guides/subscriptions.md', 'utf8').match(/(?<=#(?:job|webhook)\n).*?(?=\n```)/gs)
  expect(blocks).toHaveLength(2)
  expect(blocks?.join('\n').split('\n').length).toBeLessThan(60)
})

test('CONTRIBUTING.md has at most 800 words', () => {
  expect(wordsOf(['CONTRIBUTING.md'])).toBeLessThanOrEqual(800)
})

test('the index of the manual names every page', () => {
  const named = linksOf(readFileSync('docs/README.md', 'utf8')).map(({ target }) => posix.join('docs', target))
  expect(exampleFiles().filter((page) => !page.endsWith('README.md') && !named.includes(page))).toEqual([])
})
