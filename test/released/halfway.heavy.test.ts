/**
 * Jobs that a release has left halfway. Each one ends or is listed, and no call takes effect twice or is lost.
 * COMMIT/data/halfway-shop.mjs has their handlers.
 */
import { once as next } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { idempotency } from '../../src/adapters/frameworks/fetch/index.ts'
import { signedPost, standardWebhooks } from '../../src/adapters/webhooks/index.ts'
import { createOnce, type LiveOnce, type LiveOp, type OnceOptions } from '../../src/index.ts'
import { sharedMongo } from '../support/mongodb.ts'
import { firstInCi } from '../support/sized.ts'
import { type Fate, onMongo, onPostgres, type Place, sentBefore, shopAt } from './halfway.ts'
import {
  AGE_MS,
  again,
  brokerWith,
  DAY_MS,
  drained,
  duplicate,
  jobOf,
  keys,
  operation,
  post,
  received,
  scope,
} from './shop.ts'

const ends = (end: unknown, effects = ''): Fate => ({ end, effects, isListed: false })
const listed = (end: unknown, effects = ''): Fate => ({ end, effects, isListed: true })

/** The fate of each job after the upgrade steps. A second one is its fate if the handler is deployed unchanged. */
type Fates = Readonly<Record<string, readonly [upgraded: Fate, unchanged?: Fate]>>

const OF_BOTH: Fates = {
  'key-sent': [ends('booked', 'charge')],
  'key-unread': [listed('unfinished', 'charge')],
  'key-unread-throttled': [ends('booked', 'charge')],
  'key-own': [ends('booked', 'charge')],

  'looked-once-of-two': [ends('booked', 'charge')],
  'looked-too-early': [ends('booked', 'charge')],
  'looked-and-throttled': [ends('booked', 'charge')],
  'proved-early': [ends('booked', 'charge')],

  'open-then-paid': [ends('booked', 'intent')],
  'open-then-abandoned': [ends('rejected', 'intent')],
  'open-and-may-stay': [ends('rejected', 'intent')],
  // A stored result is not judged again.
  'open-but-booked': [ends('booked', 'intent')],

  'crashed-once': [ends('booked', 'charge')],
  'crashed-thrice': [ends('booked', 'charge')],
  'crashed-beside': [ends('booked', 'charge')],
}

const OF_060: Fates = {
  ...OF_BOTH,
  'returned-401': [ends(401)],
  'returned-402': [ends(402)],
  'returned-422': [ends(422)],
  'returned-decline': [ends('rejected')],
  'failed-at-mollie': [ends('failed')],
  'failed-at-adyen': [ends('Refused')],
  'caught-402': [ends(402)],

  'undeclared-done': [ends('booked', 'charge')],
  'undeclared-in-doubt': [ends('booked', 'charge')],
  'undeclared-throttled': [ends('booked', 'charge')],
  'undeclared-reconciled': [ends('booked', 'charge')],
  'undeclared-unsent': [ends('booked', 'charge'), listed('unfinished')],
  'compensation-in-doubt': [ends('rejected', 'charge refund')],
  'compensation-unsent': [ends('rejected', 'charge refund'), listed('unfinished', 'charge')],
  'rejects-itself': [listed('rejected', 'charge')],
  'refunds-and-rethrows': [listed('unfinished', 'charge refund')],

  'refunded-with-amount': [listed('rejected', 'refund')],
  'refunded-without-facts': [listed('rejected', 'refund')],
  'refunded-in-german': [listed('rejected', 'erstattung')],
  'refund-was-refused': [listed('rejected'), ends('rejected', 'back')],
  'not-refunded': [ends('rejected', 'session mail back')],

  'refund-done': [ends('rejected', 'pay refund'), listed('rejected', 'pay refund')],
  'refund-in-doubt': [ends('rejected', 'pay refund'), listed('rejected', 'pay refund')],
  'refund-unsent': [ends('rejected', 'pay refund'), listed('unfinished', 'pay')],
  'refund-declared': [ends('rejected', 'pay refund')],
  'reversal-in-doubt': [ends('rejected', 'pay reverse')],
}

const OF_070: Fates = {
  ...OF_BOTH,
  'returned-401': [ends('booked', 'mail')],
  'returned-422': [ends(422)],
  'failed-at-mollie': [ends('declined')],
  'failed-at-adyen': [ends('declined')],
  'caught-402': [ends(402)],

  'charge-done': [ends('booked', 'charge')],
  'charge-in-doubt': [ends('booked', 'charge')],
  'charge-throttled': [ends('booked', 'charge')],
  'charge-reconciled': [ends('booked', 'charge')],
  'charge-unsent': [ends('booked', 'charge')],
  'compensation-in-doubt': [ends('rejected', 'charge refund')],
  'compensation-unsent': [ends('rejected', 'charge refund')],
  'rejects-itself': [listed('rejected', 'charge')],
  'refunds-and-rethrows': [listed('unfinished', 'charge refund')],

  refunded: [listed('rejected', 'refund')],
  'refund-was-refused': [listed('rejected')],
  'not-refunded': [ends('rejected', 'session mail back')],

  'refund-done': [ends('rejected', 'pay refund')],
  'refund-in-doubt': [ends('rejected', 'pay refund')],
  'refund-unsent': [ends('rejected', 'pay refund')],
  'reversal-in-doubt': [ends('rejected', 'pay reverse')],
}

const V060 = { commit: 'fb2a5c3', newestFile: 58, expected: OF_060 }
const V070 = { commit: 'd743236', newestFile: 63, expected: OF_070 }
const POSTGRES = { name: 'PostgreSQL', loader: onPostgres, isThere: true }
const MONGODB = { name: 'MongoDB', loader: onMongo, isThere: sharedMongo !== undefined }
const DATABASES = [
  { ...V070, ...POSTGRES },
  { ...V070, ...MONGODB },
  { ...V060, ...POSTGRES },
  { ...V060, ...MONGODB },
]

const EMAIL = 'ann@example.com'

async function mailAndNap(op: LiveOp<unknown>, payload: unknown): Promise<unknown> {
  const to = await op.effect('mail', {
    request: (payload as { email: string }).email,
    delivery: 'at-most-once',
    call: again,
  })
  await op.sleep('nap', AGE_MS / 2)
  return to
}

describe.each(firstInCi(3, DATABASES))('the data of $commit on $name', ({ loader, isThere, expected, ...frozen }) => {
  const load = (edit?: (text: string) => string) => loader(frozen, edit)

  function loaded(): () => Place {
    let place: Place
    beforeAll(async () => {
      place = await load()
    })
    afterAll(() => place.close())
    return () => place
  }

  function open(place: Place, options: Partial<OnceOptions<unknown>> = {}): LiveOnce<unknown> {
    const once = createOnce({ store: place.store(), quiet: true, purge: false, ...options })
    onTestFinished(() => once.close())
    return once
  }

  describe.runIf(isThere)('jobs with calls', () => {
    const careful = loaded()
    const hasty = Object.values(expected).some(([, unchanged]) => unchanged !== undefined) ? loaded() : undefined
    let fates: Record<'upgraded' | 'unchanged' | 'upgradedLater', Record<string, Fate>>
    beforeAll(async () => {
      const upgraded = await (await shopAt(frozen, careful()))(true)
      // Without an upgrade step that changes a fate, one deploy stands for all three.
      const deploy = hasty === undefined ? async () => upgraded : await shopAt(frozen, hasty())
      fates = { upgraded, unchanged: await deploy(false), upgradedLater: await deploy(true) }
      expect(Object.keys(upgraded).sort()).toEqual(Object.keys(expected).sort())
    }, 120_000)

    test.for(Object.entries(expected))('%s ends or is listed, with each call made once', ([name, both]) => {
      const [upgraded, unchanged = upgraded] = both
      expect({
        upgraded: fates.upgraded[name],
        unchanged: fates.unchanged[name],
        upgradedLater: fates.upgradedLater[name],
      }).toEqual({ upgraded, unchanged, upgradedLater: unchanged.end === 'unfinished' ? upgraded : unchanged })
    })
  })

  describe.runIf(isThere)('an encrypted kind and a plain one', () => {
    test.for([
      ['the plain one states that it has no encryption', {}, { encryption: keys(1) }, { encryption: null }],
      ['the encryption has moved to createOnce', { encryption: keys(1) }, {}, {}],
    ] as const)('both finish after %s', async ([, ofOnce, ofEncrypted, ofPlain]) => {
      const place = await load()
      onTestFinished(async () => void (await place.close()))
      const once = open(place, ofOnce)
      const kinds = [
        once.define('own-keys', { ...ofEncrypted, handler: mailAndNap }),
        once.define('plain', { ...ofPlain, handler: mailAndNap }),
      ]
      await drained(once.worker({ kinds }))
      for (const kind of kinds) {
        expect(await kind.run(operation(kind.name, { email: EMAIL }))).toMatchObject({ value: EMAIL, replayed: true })
      }
    })
  })

  describe.runIf(isThere)('data with encryption and without secrets', () => {
    const place = loaded()
    const unsalted = () => open(place(), { encryption: keys(1) })
    const REUSED = { code: 'IDEMPOTENCY_KEY_REUSED' }

    test('a job is recognised, and finishes', async () => {
      const { kind, work } = jobOf(unsalted(), 'unsalted', mailAndNap)
      expect(await kind.start(operation('unsalted', { email: EMAIL }))).toBe('exists')
      await expect(kind.start(operation('unsalted', { email: 'bob@example.com' }))).rejects.toMatchObject(REUSED)
      expect(await work()).toBe('succeeded')
    })

    test('a transaction is replayed, and a half-done run continues', async () => {
      const once = unsalted()
      expect(await once.transaction(operation('card', { card: '4242' }), again)).toMatchObject({ value: 'saved' })
      await expect(once.transaction(operation('card', { card: '4000' }), again)).rejects.toMatchObject(REUSED)
      const run = once.run(operation('run', { email: EMAIL }), (op) => op.memo('number', again))
      expect(await run).toMatchObject({ value: 17 })
    })

    test('a response is replayed, and a message is a duplicate', async () => {
      const once = unsalted()
      const route = idempotency(once, { scope, operation: 'POST /orders', writes: 'none' }, again)
      expect(await (await route(post('/orders', 'key of the order'))).json()).toEqual({ id: 7 })
      expect(await received(brokerWith('billing', duplicate()), 'billing', once)).toEqual([])
      expect((await once.admin.quarantined()).inbox).toEqual([])
    })
  })

  test.runIf(isThere).for([
    ['starts the tick that no process has seen', -DAY_MS],
    ['starts no tick from before its last check', 1],
  ] as const)('a monthly schedule %s', async ([, checkedAfterTickMs]) => {
    // The time of the last check is stored as text, which the loader does not move. The tick is three to seven days ago.
    const tick = new Date(Date.now() - 3 * DAY_MS)
    tick.setUTCDate(Math.min(tick.getUTCDate(), 28))
    tick.setUTCHours(0, 0, 0, 0)
    const cron = `0 0 ${tick.getUTCDate()} * *`
    const checkedAt = new Date(tick.getTime() + checkedAfterTickMs).toISOString()
    const place = await load((text) =>
      text.replace(/[\d-]+T[\d:.]+Z(?=\\?",\\?"times)/, checkedAt).replace('0 3 1 * *', cron),
    )
    onTestFinished(async () => void (await place.close()))
    const once = open(place)
    const billed: string[] = []
    const kind = once.define('bill', { handler: (op) => void billed.push(op.key) })
    once.schedule('monthly', { cron, kind, payload: null })
    await (await once.work()).drain()
    expect(billed).toEqual(checkedAfterTickMs < 0 ? [expect.stringContaining(tick.toISOString().slice(0, 10))] : [])
  })

  test.runIf(isThere)(
    'a waiting post to a private address is listed, and arrives with its id once that is allowed',
    async () => {
      const place = await load()
      onTestFinished(async () => void (await place.close()))
      const ids: unknown[] = []
      const receiver = createServer(({ headers }, response) => response.end(void ids.push(headers['webhook-id'])))
      await next(receiver.listen(0, '127.0.0.1'), 'listening')
      onTestFinished(() => void receiver.close())
      const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`
      const signer = standardWebhooks({ secrets: `whsec_${btoa('the secret of the merchant')}` })
      vi.stubEnv('NODE_ENV', 'production')
      onTestFinished(() => void vi.unstubAllEnvs())
      const once = open(place)
      let options = {}
      const { work } = jobOf(once, 'post', (op) => op.effect('post', signedPost(signer, url, { order: 7 }, options)))

      expect([await work(), ids]).toEqual(['processing', []])
      const waiting = await once.admin.unfinished({ states: ['processing'] })
      expect(waiting.find(({ kind }) => kind === 'post')?.failures).toBeGreaterThan(0)
      options = { publicOnly: false }
      await place.advance(AGE_MS)
      expect([await work(), ids]).toEqual(['succeeded', [(await sentBefore(once)).webhookId]])
    },
  )
})
