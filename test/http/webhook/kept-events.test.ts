/** Kept events on the memory store, and the routes that may stand side by side. */
import { expect, onTestFinished, test } from 'vitest'
import { webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { adyen, github, type SignedPost, slack, stripe } from '../../../src/adapters/webhooks/index.ts'
import { createOnce, type OnceOptions } from '../../../src/index.ts'
import { memory, passTime } from '../../../tools/testing/index.ts'
import { ADYEN_KEY } from '../../support/http/signers.ts'
import { keptEventsCases } from './kept-events.cases.ts'

keptEventsCases(() => memory())

type Handlers = Record<string, () => void> | (() => void)

const secrets = 'whsec_kept'
const none = () => {}
const send = async (route: (request: Request) => Promise<Response>, post: SignedPost) =>
  (await route(new Request('http://127.0.0.1/', post))).status

function app(options: Pick<OnceOptions<unknown>, 'jobPayloadBytesMax'> = {}) {
  const once = createOnce({ store: memory(), quiet: true, ...options })
  onTestFinished(() => once.stop())
  const ran: string[] = []
  const tried = new Set<string>()
  const failsFirst = (name: string) => () => {
    if (tried.size < tried.add(name).size) throw new Error('a bug')
    ran.push(name)
  }
  async function retry(afterMs = 1_000): Promise<void> {
    await once.work()
    await passTime(once, afterMs)
  }
  return { once, ran, failsFirst, retry }
}

test.for<[string, Handlers, Handlers]>([
  ['one type', { push: none }, { push: none }],
  ['a type and its action', { 'issues.opened': none }, { issues: none }],
  ['one function', none, { push: none }],
])('a second route without a scope is refused if they share %s', ([, first, second]) => {
  const { once } = app()
  const from = github({ secrets })
  webhook(once, { from }, first)
  expect(() => webhook(once, { from }, second)).toThrow('a scope of its own')
  webhook(once, { from, scope: 'audit' }, second)
})

test('a loop may give several routes one handler for a type, but not two', () => {
  const from = github({ secrets })
  const define = (handlers: readonly (() => void)[], { once } = app()) =>
    handlers.map((push) => webhook(once, { from }, { push }))
  expect(define([none, none])).toHaveLength(2)
  expect(() => define([none, () => {}])).toThrow(/shares its event ids/)
})

test('a worker offers an event twice to other processes before it fails for want of a handler', async () => {
  const store = memory()
  const [shop, other] = [createOnce({ store, quiet: true }), createOnce({ store, quiet: true })]
  const from = github({ secrets })
  const route = webhook(shop, { from }, { push: () => Promise.reject(new Error('a bug')) })
  webhook(other, { from, failuresMax: 1 }, { issues: none })
  onTestFinished(() => other.stop())
  await send(route, from.sign({}, { type: 'push' }))
  await other.work()
  await passTime(other, 1_000)
  // The delivery, each offer and the failure raise the fence.
  expect(await other.admin.unfinished()).toMatchObject([{ failures: 1, fence: 4n }])
})

test('an event that is nested too deeply to keep is listed without its payload', async () => {
  const { once, retry } = app()
  const from = github({ secrets })
  const route = webhook(once, { from, failuresMax: 1 }, ({ payload }) => Promise.reject(new Error(typeof payload)))
  expect(await send(route, from.sign(`{"a":${'['.repeat(20_000)}${']'.repeat(20_000)}}`))).toBe(500)
  await retry()
  expect(await once.admin.unfinished()).toMatchObject([{ reason: 'TypeError' }])
})

test('once.work retries the event of a reloaded route with its newest handler', async () => {
  const { once, ran, retry } = app()
  const from = github({ secrets })
  const handlers = [() => Promise.reject(new Error('a bug')), () => void ran.push('mended')]
  const load = (version: number) => webhook(once, { from }, { push: handlers[version] ?? none })
  await send(load(0), from.sign({}, { type: 'push' }))
  load(1)
  await retry()
  expect(ran).toEqual(['mended'])
})

test('once.work gives each kept event to its own route, by type and by scope', async () => {
  const { once, ran, failsFirst, retry } = app()
  const from = github({ secrets })
  const routes = [
    ['push', webhook(once, { from }, { push: failsFirst('pushes') })],
    ['issues', webhook(once, { from }, { issues: failsFirst('issues') })],
    ['push', webhook(once, { from, scope: () => 'audit' }, failsFirst('audit'))],
    ['push', webhook(once, { from, scope: () => 'mail' }, failsFirst('mail'))],
  ] as const
  for (const [type, route] of routes) expect(await send(route, from.sign({}, { id: type, type }))).toBe(500)
  await retry()
  expect(ran.toSorted()).toEqual(['audit', 'issues', 'mail', 'pushes'])
})

test('once.work parks an event without a scope if two routes may have got it', async () => {
  const { once, ran, failsFirst, retry } = app()
  const from = github({ secrets })
  const audit = webhook(once, { from, scope: () => Promise.reject(new Error('no tenant')) }, failsFirst('audit'))
  webhook(once, { from, scope: () => 'mail' }, () => void ran.push('mail'))
  await send(audit, from.sign({}))
  await retry()
  expect([ran, await once.admin.unfinished()]).toMatchObject([[], [{ state: 'parked' }]])
})

test("a failed command of Slack waits for a person, and a failed event is retried after Slack's own retries", async () => {
  const { once, ran, failsFirst, retry } = app()
  const from = slack({ secrets })
  const route = webhook(once, { from }, { '/deploy': failsFirst('command'), message: failsFirst('event') })
  expect(await send(route, from.sign('command=%2Fdeploy&trigger_id=t'))).toBe(500)
  await send(route, from.sign({ event_id: 'e', event: { type: 'message' } }))
  await retry()
  expect(ran).toEqual([])
  await passTime(once, 6 * 60_000)
  const waiting = await once.admin.unfinished()
  expect([ran, waiting]).toMatchObject([['event'], [{ state: 'parked' }]])
  await once.admin.redrive({ id: String(waiting[0]?.id) }, { actor: 'ops', reason: 'not repeated' })
  await passTime(once, 1_000)
  expect(ran).toEqual(['event', 'command'])
})

test('an event of a batch is acknowledged at its eighth failure, and retried without a person', async () => {
  const { once, ran, retry } = app()
  const from = adyen({ secrets: ADYEN_KEY })
  const statuses: number[] = []
  const route = webhook(once, { from }, () => (statuses.length < 8 ? { status: 503 } : void ran.push('paid')))
  const post = from.sign({ eventCode: 'AUTHORISATION', success: 'true', pspReference: 'p' })
  while (statuses.length < 8) statuses.push(await send(route, post))
  await retry()
  expect([statuses, ran]).toEqual([[...Array(7).fill(503), 202], ['paid']])
})

test('an event that is too large to keep is listed, and never acknowledged', async () => {
  const { once } = app({ jobPayloadBytesMax: 1_024 })
  const from = github({ secrets })
  const route = webhook(once, { from, failuresMax: 1 }, ({ payload }) => Promise.reject(new Error(payload.text)))
  expect(await send(route, from.sign({ text: 'x'.repeat(2_000) }))).toBe(500)
  await once.work()
  await passTime(once, 1_000)
  expect(await once.admin.unfinished()).toMatchObject([{ reason: 'TypeError' }])
})

test("an event in Stripe's other style is kept until its handler is deployed", async () => {
  const { once, ran, retry } = app()
  const from = stripe({ secrets })
  const deploy = (type: string) => webhook(once, { from }, { [type]: () => void ran.push(type) })
  expect(await send(deploy('paid'), from.sign({ id: 'e', type: 'v1.paid' }))).toBe(500)
  deploy('v1.paid')
  await retry(3 * 86_400_000)
  expect(ran).toEqual(['v1.paid'])
})

test.for([
  [undefined, [200, 200, 200, 500], ['0', '1', '2']],
  [true, [200, 200, 200, 200], ['1']],
] as const)("with live: %s, a connected account's test event does not run after a live event", async (row) => {
  const { once, ran, retry } = app()
  const from = stripe({ secrets, live: row[0] })
  const route = webhook(once, { from }, ({ id }) => void ran.push(id))
  const connected = { livemode: false, account: 'acct_1' }
  const statuses: number[] = []
  for (const event of [connected, { livemode: true }, { livemode: false }, connected])
    statuses.push(await send(route, from.sign({ id: String(statuses.length), ...event })))
  await retry(3 * 86_400_000)
  expect([statuses, ran]).toEqual(row.slice(1))
})
