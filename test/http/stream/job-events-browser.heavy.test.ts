/** Chromium follows a job from another origin, with an EventSource and with the built client. */
import { existsSync, readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { tcpProxy } from '../../../tools/services/tcp-proxy.ts'
import { eventually } from '../../support/eventually.ts'
import { Latch } from '../../support/http/latch.ts'
import { canMakeCertificate, makeCertificate } from '../../support/services/certificate.ts'
import { type Chromium, hasChromium, startChromium } from '../../support/services/chromium.ts'
import { installedForHeavy } from '../../support/services/heavy.ts'
import { FRAMEWORKS, serve, serveAnswers } from './answer-servers.ts'

/** Both followers share the job, because the second request has the same key. */
const script = (origin: string) => `(async () => {
  const { createOperation } = await import('/client/index.js')
  const [url, key] = ['${origin}/answers', crypto.randomUUID()]
  globalThis.seen = { source: [], client: [] }
  const accepted = await fetch(url, { method: 'POST', headers: { 'idempotency-key': key } })
  const source = new EventSource(new URL(accepted.headers.get('location'), url))
  source.addEventListener('output', ({ data }) => seen.source.push(JSON.parse(data).value))
  source.addEventListener('end', () => seen.source.push('end'))
  const closed = new Promise((resolve) => (source.onerror = () => source.readyState === source.CLOSED && resolve()))
  const attemptHeaders = () => ({ authorization: 'Bearer t' })
  const sending = createOperation({ url, key, attemptHeaders, onOutput: (values) => (seen.client = values) })()
  globalThis.ended = Promise.all([sending, closed]).then(async ([{ state, response }]) => ({ ...seen, state, body: await response?.json() }))
})()`

const pages = () =>
  createServer(({ url = '' }, response) => {
    if (!/^\/client\/[\w/-]+\.js$/.test(url))
      response.writeHead(200, { 'content-type': 'text/html' }).end('<title>Answers</title>')
    else response.writeHead(200, { 'content-type': 'text/javascript' }).end(readFileSync(join('dist', url)))
  })

describe.skipIf(!installedForHeavy('chromium', hasChromium) || !canMakeCertificate)(
  'in Chromium, across origins',
  () => {
    let browser: Chromium
    let profile: string
    let tls: { cert: Buffer; key: Buffer }

    beforeAll(async () => {
      if (!existsSync('dist/client/index.js')) throw new Error('the package is not built: npm run build')
      const certificate = makeCertificate()
      tls = { cert: readFileSync(certificate.certFile), key: readFileSync(certificate.keyFile) }
      certificate.remove()
      profile = await mkdtemp(join(tmpdir(), 'effectively-once-chromium-'))
      browser = await startChromium(profile)
    })
    afterAll(async () => {
      await browser.kill()
      await rm(profile, { recursive: true, force: true, maxRetries: 5 })
    })

    test.for([
      ...FRAMEWORKS.map((framework) => [framework, 'HTTP/1.1'] as const),
      // Express does not run on HTTP/2.
      ...FRAMEWORKS.filter((name) => !name.includes('express')).map((framework) => [framework, 'HTTP/2'] as const),
    ])(
      '%s, %s: both followers outlast a cut and a failing scope, and get each value once',
      async ([framework, version]) => {
        const warned = vi.spyOn(process, 'emitWarning')
        const once = createOnce({ store: memory(), quiet: true })
        const slow = new Latch()
        let isDown = false
        const origin = await serveAnswers(framework, once, {
          handler: async (op) => (op.emit('one'), await slow.wait(), op.emit('two'), 'whole'),
          onAsked: () => void (isDown && expect.unreachable('the session store is down')),
          tls: version === 'HTTP/2' ? tls : undefined,
        })
        await once.work()
        const proxy = await tcpProxy({ target: { port: Number(new URL(origin).port) } })
        const page = await browser.open(await serve(pages()))
        onTestFinished(async () => {
          warned.mockRestore()
          await Promise.all([page.close(), proxy.close(), once.stop({ stopTimeoutMs: 0 })])
        })
        const session = await page.context().newCDPSession(page)
        await session.send('Security.setIgnoreCertificateErrors', { ignore: true })
        const refused = new Set<string>()
        page.on('response', (response) => {
          if ('idempotency-refusal' in response.headers()) refused.add(response.request().resourceType())
        })

        await page.evaluate(script(origin.replace(/\d+$/, String(proxy.port))))
        await page.waitForFunction('seen.source.length > 0 && seen.client.length > 0')
        isDown = true
        proxy.cut()
        await eventually('both followers have met the failure', () => refused.size === 2)
        isDown = false
        slow.open()

        const ended = { source: ['one', 'two', 'end'], client: ['one', 'two'], state: 'completed', body: 'whole' }
        expect(await page.evaluate('ended')).toEqual(ended)
        expect(warned.mock.calls.flat()).not.toContain('UnsupportedWarning')
      },
    )
  },
)
