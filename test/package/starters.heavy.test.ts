/** Each folder of examples/starters, copied out of the repository and installed from the tarball, as the README says. */
import { execFile, spawn } from 'node:child_process'
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { freePort } from '../../tools/services/postgres.ts'
import { eventually } from '../support/eventually.ts'
import { amqpUrl } from '../support/rabbitmq.ts'

vi.setConfig({ testTimeout: 300_000, hookTimeout: 600_000 })

const STARTERS = ['route', 'job', 'events']
const INVOICES = 'invoices: [ { order_id: 1, cents: 4200 } ]\n'
const root = await mkdtemp(join(tmpdir(), 'starters-'))
const env = { ...process.env, AMQP_URL: '', NODE_ENV: 'development', NO_COLOR: '1', FORCE_COLOR: '0' }

function npm(starter: string, args: readonly string[], more = {}): Promise<{ stdout: string; stderr: string }> {
  return promisify(execFile)('npm', [...args, '--silent'], { cwd: join(root, starter), env: { ...env, ...more } })
}

beforeAll(async () => {
  const tarball = (await npm('', ['pack', process.cwd(), '--ignore-scripts'])).stdout.trim()
  await cp('examples/starters', root, { recursive: true })
  for (const starter of STARTERS)
    await npm(starter, ['install', `../${tarball}`, '--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund'])
})
afterAll(() => rm(root, { recursive: true, force: true }))

test.for(STARTERS)('the test of the starter "%s" passes', async (starter) => {
  expect((await npm(starter, ['test'])).stdout).toMatch(/pass 1\n. fail 0\n/)
})

test('the route answers a repeat with the first response, and sends the mail', async () => {
  const PORT = String(await freePort())
  // A group of its own, because npm does not pass SIGKILL on.
  const server = spawn('npm', ['start'], { cwd: join(root, 'route'), env: { ...env, PORT }, detached: true })
  onTestFinished(() => void process.kill(-Number(server.pid), 'SIGKILL'))
  let output = ''
  server.stdout.on('data', (text) => (output += text))
  const url = `http://127.0.0.1:${PORT}/orders`
  await eventually('the server listens', () => output.includes(url))
  const headers = { 'content-type': 'application/json', 'idempotency-key': 'tap-1' }
  const send = async () => (await fetch(url, { method: 'POST', headers, body: '{"cents":4200}' })).text()
  expect([await send(), await send()]).toEqual(Array(2).fill('{"id":1,"cents":4200}'))
  await eventually('the mail is sent', () => output.includes('mail for order 1'))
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
