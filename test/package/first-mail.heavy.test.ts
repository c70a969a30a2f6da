/** The mail jobs of the README and of "Your first job", taken from their pages, with the real clients against local servers. */
import { once as event } from 'node:events'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createServer } from 'node:net'
import { resolve } from 'node:path'
import { createInterface } from 'node:readline'
import nodemailer from 'nodemailer'
import pg from 'pg'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { installOnDemand, ON_DEMAND } from '../../scripts/on-demand/install.ts'
import { freePort } from '../../tools/services/postgres.ts'
import { builtTesting } from '../support/built-explore.ts'
import { migratedDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'
import type { Shop } from '../support/scenes/explored-checkout.ts'
import { AsyncFunction, block, core, postgres } from '../support/scenes/manual-blocks.ts'

const PAGE = 'docs/start/first-job.md'
const MINUTE_MS = 60_000
const USER = { id: 7, email: 'user@example.com' }
const MAIL = { from: 'shop@example.com', to: USER.email, subject: 'Your order', text: 'Thank you' }

beforeAll(() => installOnDemand(ON_DEMAND.clients), 600_000)

function resendAt(port: number): Promise<Shop> {
  const { Resend } = createRequire(resolve(ON_DEMAND.clients, 'package.json'))('resend')
  const uses = { Resend, apiKey: 're_test', baseUrl: `http://127.0.0.1:${port}` }
  return block(PAGE, 'new Resend', 'mailer, sendMail, resend')(uses)
}

const smtpAt = (port: number): Promise<Shop> =>
  block(PAGE, 'createTransport', 'mailer, sendMail')({ nodemailer, smtpUrl: `smtp://127.0.0.1:${port}` })

/** Fails, throttles, loses a response, and then works. The result counts its mails. */
async function recoveringResend(port: number): Promise<() => number> {
  const provider = await builtTesting.fakeProvider({ port, keys: '24h' })
  provider.fault({ kind: 'unavailable' }, { kind: 'rateLimited' }, { kind: 'answerLost' })
  onTestFinished(() => provider.stop())
  return () => provider.count()
}

/** Turns the client away, defers the recipient, loses its reply to a mail, and then works. */
async function recoveringSmtp(port: number): Promise<() => number> {
  const faults = ['closed', 'deferred', 'lost']
  let mails = 0
  const server = createServer((socket) => {
    const fault = faults.shift()
    const say = (line: string) => void socket.write(`${line}\r\n`)
    let isInMail = false
    socket.on('error', () => {})
    if (fault === 'closed') return void socket.end('421 not available\r\n')
    say('220 ready')
    const lines = createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY }).on('error', () => {})
    lines.on('line', (line) => {
      if (isInMail && line !== '.') return
      if (isInMail) mails += 1
      if (isInMail && fault === 'lost') return void socket.destroy()
      isInMail = line === 'DATA'
      say(isInMail ? '354 send it' : fault === 'deferred' && line.startsWith('RCPT') ? '451 try later' : '250 ok')
    })
  })
  await event(server.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return () => mails
}

type Open = (pool: pg.Pool, client: Shop) => Promise<Shop>

const firstJob: Open = (pool, { mailer }) =>
  block(PAGE, 'const welcome', 'once, kind: welcome')({ pool, postgres, mailer })

/** @param changed - What the reader does to the README's code. */
function readmeJob(sendMailOf: (client: Shop) => unknown, changed = (code: string) => code): Open {
  const code = /const confirmation = .*?\n}\)\n/s.exec(readFileSync('README.md', 'utf8'))?.[0] ?? ''
  const define = new AsyncFunction('once', 'sendMail', `${changed(code)}return { once, kind: confirmation }`)
  return (pool, client) => define(core.createOnce({ store: postgres(pool) }), sendMailOf(client))
}

const withOwnMail =
  ({ sendMail }: Shop) =>
  (_order: unknown, attempt: unknown) =>
    sendMail(MAIL, attempt)

/** Follows the comment in the README's job. */
function withoutKeys(code: string): string {
  const [, delivery] = /\/\/ ('.*') if your client takes no key/.exec(code) ?? []
  return code.replace("'keyed'", `${delivery}`)
}

/** The result lets time pass, and returns the job's state. */
async function addJob(open: Open, client: Shop): Promise<(ms: number) => Promise<string | undefined>> {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  const { once, kind } = await open(pool, client)
  onTestFinished(async () => {
    await once.close()
    await pool.end()
    await database.drop()
  })
  await kind.add(USER)
  await once.work()
  return async (ms) => {
    await builtTesting.passTime(once, ms)
    return (await kind.outcomes([kind.job(USER)]))?.[0]?.state
  }
}

const RESEND = { clientAt: resendAt, recover: recoveringResend, mails: 1 }
// The mail whose reply is lost arrives twice, as the page says.
const SMTP = { clientAt: smtpAt, recover: recoveringSmtp, mails: 2 }

test.for([
  { name: 'the first job with Resend', ...RESEND, open: firstJob },
  { name: 'the first job with Nodemailer', ...SMTP, open: firstJob },
  { name: "the README's job with Resend", ...RESEND, open: readmeJob(withOwnMail) },
  { name: "the README's job with Nodemailer", ...SMTP, open: readmeJob(withOwnMail, withoutKeys) },
])('$name loses no mail in an outage', async ({ clientAt, recover, mails, open }) => {
  const port = await freePort()
  const stateAfter = await addJob(open, await clientAt(port))
  expect(await stateAfter(MINUTE_MS)).toBeUndefined()
  const count = await recover(port)
  await eventually('the job has ended', async () => (await stateAfter(MINUTE_MS)) !== undefined)
  expect([await stateAfter(0), count()]).toEqual(['succeeded', mails])
})

test('a mail that Resend refuses rejects the first job', async () => {
  const provider = await builtTesting.fakeProvider({ keys: '24h' })
  onTestFinished(() => provider.stop())
  provider.fault({ kind: 'declined' })
  const stateAfter = await addJob(firstJob, await resendAt(Number(new URL(provider.url).port)))
  expect(await stateAfter(MINUTE_MS)).toBe('rejected')
})
