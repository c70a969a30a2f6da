/** A plain HTML form in Chromium. The pages have no scripts; the test clicks as a person would. */
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import http from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import express from 'express'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { idempotency, onceOf } from '../../../src/adapters/frameworks/express/index.ts'
import { createOnce } from '../../../src/index.ts'
import type { OpenStore } from '../../../tools/conformance/store/harness.ts'
import { eventually } from '../../support/eventually.ts'
import { postgresHarness } from '../../support/harnesses/postgres.ts'
import { listen } from '../../support/http/adapters/node.ts'
import { type Chromium, hasChromium, startChromium } from '../../support/services/chromium.ts'
import { installedForHeavy } from '../../support/services/heavy.ts'

const canStartChromium = installedForHeavy('chromium', hasChromium)

describe.skipIf(!canStartChromium)('a form in Chromium', () => {
  let opened: OpenStore<unknown>
  let browser: Chromium
  let profile: string
  beforeAll(async () => {
    opened = await postgresHarness({ pipeline: true }).open()
    profile = await mkdtemp(join(tmpdir(), 'effectively-once-chromium-'))
    browser = await startChromium(profile)
  })
  afterAll(async () => {
    await browser.kill()
    await opened.close()
    await rm(profile, { recursive: true, force: true, maxRetries: 5 })
  })

  /** The handler of the first click answers only after the second click has arrived. */
  async function startShop(encoding: string) {
    const once = createOnce({ store: opened.store })
    const seen = { name: randomUUID(), posts: 0, runs: 0 }
    const app = express()
    app.get('/new', (_req, res) => {
      res.send(`<form method="post" action="/pay" enctype="${encoding}">
        <input type="hidden" name="idempotency_key" value="${randomUUID()}">
        <input name="amount" value="42"><input type="file" name="scan"><button>Pay</button></form>`)
    })
    app.get('/running', (_req, res) => eventually('the handler runs', () => seen.runs > 0).then(() => res.end()))
    app.get('/receipts/:id', (req, res) => res.send(`<p>Receipt ${req.params.id} ${req.headers.cookie}</p>`))
    app.post('/pay', (_req, _res, next) => {
      seen.posts += 1
      next()
    })
    app.post('/pay', idempotency(once, { scope: () => seen.name, form: true }), async (req, res) => {
      seen.runs += 1
      await opened.write(onceOf(once, req).tx, seen.name)
      const headers = { 'content-type': String(req.headers['content-type']) }
      const form = await new Response(Buffer.concat(await req.toArray()), { headers }).formData()
      await eventually('the second click has arrived', () => seen.posts > 1)
      res.cookie('paid', form.get('amount')).redirect(303, `/receipts/${seen.runs}`)
    })
    return { seen, ...(await listen(http.createServer(app))) }
  }

  const CLICK = "document.querySelector('button').click()"
  /** An evaluation fails if the page is replaced meanwhile. The next `shows` checks that the code has run. */
  const leave = (page: Page, code: string) => page.evaluate(code).catch(() => undefined)
  const shows = (page: Page, text: string, expression = 'document.body.innerText') =>
    eventually(`the page shows ${text}`, async () =>
      String(await page.evaluate(`document.readyState === 'complete' && ${expression}`).catch(() => '')).includes(text),
    )

  test.each(['application/x-www-form-urlencoded', 'multipart/form-data'])(
    'R62, I4: %s, clicked twice, pays once; after going back, other entries are paid only when confirmed',
    async (encoding) => {
      const shop = await startShop(encoding)
      const url = `http://127.0.0.1:${shop.port}/new`
      try {
        const page = await browser.open(url)
        await leave(page, `${CLICK}; void fetch('/running').then(() => ${CLICK})`)
        await shows(page, 'Receipt 1 paid=42')
        await leave(page, 'window.isOld = true; location.reload()')
        await shows(page, 'Receipt 1', '!window.isOld && document.body.innerText')
        expect(shop.seen).toMatchObject({ posts: 2, runs: 1 })

        await leave(page, 'history.back()')
        await shows(page, 'Pay')
        await leave(page, `document.forms[0].amount.value = '99'; ${CLICK}`)
        await shows(page, 'This form was sent before')
        expect(await opened.count(shop.seen.name)).toBe(1)
        await leave(page, CLICK)
        await shows(page, 'Receipt 2 paid=99')
        expect(await opened.count(shop.seen.name)).toBe(2)
      } finally {
        await browser.forget(url)
        await shop.close()
      }
    },
  )
})
