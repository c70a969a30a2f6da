/** Each folder of examples/starters, copied out of the repository and installed from the tarball, as the README says. */
import { execFile, spawn } from 'node:child_process'
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { freePort } from '../../tools/services/postgres.ts'
import { eventually } from '../support/eventually.ts'
import { amqpUrl } from '../support/rabbitmq.ts'
import { hasChromium, startChromium } from '../support/services/chromium.ts'
import { installedForHeavy } from '../support/services/heavy.ts'
import { sized } from '../support/sized.ts'

vi.setConfig({ testTimeout: 1_200_000, hookTimeout: 600_000 })

/** CI has the route's starter, and the release run the others. */
const isRelease = sized(false, false, true)
const STARTERS = isRelease ? ['job', 'events', 'checkout', 'answers'] : ['route']
const INVOICES = 'invoices: [ { order_id: 1, cents: 4200 } ]\n'
const root = await mkdtemp(join(tmpdir(), 'starters-'))
const env = {
  ...process.env,
  AMQP_URL: '',
  CHECKOUT_STRIPE_KEY: '',
  // As in a newcomer's terminal.
  NODE_ENV: undefined,
  NO_COLOR: '1',
  FORCE_COLOR: '0',
}

function npm(starter: string, args: readonly string[], more = {}): Promise<{ stdout: string; stderr: string }> {
  return promisify(execFile)('npm', [...args, '--silent'], { cwd: join(root, starter), env: { ...env, ...more } })
}

/** Runs `npm start` until the test ends. The result waits for an output, and returns the pattern's first group. */
async function serve(starter: string): Promise<(pattern: RegExp) => Promise<string>> {
  const own = { ...env, PORT: String(await freePort()) }
  // A group of its own, because npm does not pass SIGKILL on.
  const server = spawn('npm', ['start'], { cwd: join(root, starter), env: own, detached: true })
  onTestFinished(() => void process.kill(-Number(server.pid), 'SIGKILL'))
  let output = ''
  for (const stream of [server.stdout, server.stderr]) stream.on('data', (text) => (output += text))
  return async (pattern) => {
    await eventually(`it prints ${pattern}`, () => pattern.test(output) || server.exitCode !== null, 120_000)
    expect(output).toMatch(pattern)
    return pattern.exec(output)?.[1] ?? ''
  }
}

beforeAll(async () => {
  const tarball = (await npm('', ['pack', process.cwd(), '--ignore-scripts'])).stdout.trim()
  await cp('examples/starters', root, { recursive: true })
  for (const starter of STARTERS)
    await npm(starter, ['install', `../${tarball}`, '--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund'])
})
afterAll(() => rm(root, { recursive: true, force: true }))

test.for(STARTERS)('the test of the starter "%s" passes', async (starter) => {
  expect((await npm(starter, ['test'])).stdout).toMatch(/pass [1-9]\d*\n. fail 0\n/)
})

if (isRelease) {
  test('the checkout sells and refunds, and serves the console', async () => {
    const printed = await serve('checkout')
    await fetch(await printed(/Pass 3-D Secure: (http:\/\/127\.0\.0\.1\S+)\n/))
    await printed(/order\.sold.*order\.sold/s)
    await printed(/refund\.created/)
    const page = await fetch(await printed(/Console: (\S+)/))
    expect([page.status, page.headers.get('content-type')]).toEqual([200, expect.stringContaining('text/html')])
  })

  test.skipIf(!installedForHeavy('chromium', hasChromium))(
    'the page of the answers outlasts a reload and a broken stream, for one credit',
    async () => {
      const printed = await serve('answers')
      const browser = await startChromium(join(root, 'profile'))
      onTestFinished(() => browser.kill())
      const page = await browser.open(await printed(/(http:\S+)\n/))
      page.setDefaultTimeout(120_000)
      await page.fill('#prompt', 'break')
      await page.click('#ask')
      await page.locator('#answer', { hasText: 'stand-in' }).waitFor()
      await page.reload()
      await page.locator('#status', { hasText: 'Done' }).waitFor()
      expect((await page.textContent('#answer'))?.match(/This is the \w+/g)).toEqual(['This is the second'])
      await page.locator('#credits', { hasText: '19' }).waitFor()
    },
  )

  test.skipIf(!installedForHeavy('chromium', hasChromium))(
    'a finished answer keeps the focus in the form, and is still there after a reload',
    async () => {
      const printed = await serve('answers')
      const browser = await startChromium(join(root, 'profile-finished'))
      onTestFinished(() => browser.kill())
      const page = await browser.open(await printed(/(http:\S+)\n/))
      page.setDefaultTimeout(120_000)
      const shown = async () => {
        await page.locator('#status', { hasText: 'Done' }).waitFor()
        await page.locator('#prompt:focus').waitFor()
        return [await page.inputValue('#prompt'), await page.textContent('#answer')]
      }
      await page.fill('#prompt', 'Why?')
      await page.click('#ask')
      const finished = await shown()
      expect(finished).toEqual(['Why?', expect.stringMatching(/^This is the first.*twice\.$/)])
      await page.reload()
      expect(await shown()).toEqual(finished)
    },
  )

  test.skipIf(!installedForHeavy('chromium', hasChromium))(
    'a Stop that arrives before its question still gives the credit back',
    async () => {
      const printed = await serve('answers')
      const browser = await startChromium(join(root, 'profile-stop'))
      onTestFinished(() => browser.kill())
      const page = await browser.open(await printed(/(http:\S+)\n/))
      page.setDefaultTimeout(120_000)
      const early = page.waitForResponse('**/stop')
      await page.route('**/answers', (route) => early.then(() => route.continue()))
      await page.click('#ask')
      await page.click('#stop')
      expect((await early).status()).toBe(404)
      await page.locator('#status', { hasText: /Stopped|Done/ }).waitFor()
      expect(await page.textContent('#status')).toBe('Stopped. You have your credit back.')
    },
  )

  test('the test of the answers fails if a call retries by itself', async () => {
    const file = join(root, 'answers/answers.js')
    const code = await readFile(file, 'utf8')
    onTestFinished(() => writeFile(file, code))
    const call = 'ask(prompt, signal, onText)'
    await writeFile(file, code.replace(call, `${call}.catch(() => ${call})`))
    await expect(npm('answers', ['test'])).rejects.toMatchObject({
      stdout: expect.stringContaining('A follower ends with the first values of "first" twice'),
    })
  })

  test('the test of the job fails if Resend gets no key', async () => {
    const file = join(root, 'job/resend.js')
    const code = await readFile(file, 'utf8')
    onTestFinished(() => writeFile(file, code))
    await writeFile(file, code.replace('send(mail, { idempotencyKey, ', 'send(mail, { '))
    await expect(npm('job', ['test'])).rejects.toMatchObject({ stdout: expect.stringContaining('without a key') })
  })

  test('the job sends its mail at the first start only', async () => {
    const { stdout } = await npm('job', ['start'])
    expect(stdout.match(/^\w+/gm)?.sort()).toEqual(['exists', 'mail', 'started'])
    expect((await npm('job', ['start'])).stdout).toBe('exists\nexists\n')
  })

  test('without RabbitMQ, a listener writes the invoice, and the starter says so', async () => {
    const { stdout } = await npm('events', ['start'])
    expect(stdout).toBe(`AMQP_URL is not set, so a listener takes the place of RabbitMQ.\n${INVOICES}`)
  })

  test.skipIf(amqpUrl === null)('with RabbitMQ, a consumer writes the invoice', async () => {
    const { stdout } = await npm('events', ['start'], { AMQP_URL: amqpUrl })
    expect(stdout).toBe(`The event goes through RabbitMQ.\n${INVOICES}`)
  })
} else {
  test('the route answers a repeat with the first response, and sends the mail', async () => {
    const printed = await serve('route')
    const url = await printed(/(http:\S+\/orders)\n/)
    const headers = { 'content-type': 'application/json', 'idempotency-key': 'tap-1' }
    const send = async () => (await fetch(url, { method: 'POST', headers, body: '{"cents":4200}' })).text()
    const order = await send()
    expect([JSON.parse(order), await send()]).toEqual([{ id: expect.any(String), cents: 4200 }, order])
    await printed(/mail for order [0-9a-f-]{36}/)
  })
}
