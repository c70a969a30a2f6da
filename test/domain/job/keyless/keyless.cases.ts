/** Jobs of a kind without `key`, and payloads with optional fields. The cases hold on every store with jobs. */
import { expect, test } from 'vitest'
import { type LiveKind, type LiveOp, outside, rejected } from '../../../../src/index.ts'
import { ACT, DOWN, type Shop } from '../cancel/cancel.cases.ts'
import { later, workOn } from '../family/family.cases.ts'

type Op = LiveOp<unknown>
type Mail = { to: string; coupon?: string | undefined }
type Mails = LiveKind<unknown, Mail, unknown>

const ANN = { to: 'ann' }

function mailsOf(shop: Shop, more: object = {}): Mails {
  return shop.once.define(`mail-${shop.name.key}`, { handler: (_op: Op, { to }: Mail) => shop.apply(to), ...more })
}

async function countOf(shop: Shop, kind: Mails): Promise<number> {
  return (await shop.once.admin.jobs({ kind: kind.name })).jobs.length
}

export function keylessCases(open: () => Shop): void {
  test('each add is a new job, also with an equal payload', async () => {
    const shop = open()
    const mails = mailsOf(shop)
    expect([await mails.add(ANN), await mails.add(ANN)]).toEqual(['started', 'started'])
    await workOn(shop, mails)
    expect(shop.done).toEqual(['ann', 'ann'])
  })

  test('a job commits once with a transaction that fails first and is then repeated', async () => {
    const shop = open()
    const mails = mailsOf(shop)
    await expect(shop.once.transaction(shop.job, () => mails.add(ANN).then(() => Promise.reject(DOWN)))).rejects.toBe(
      DOWN,
    )
    await shop.once.transaction(shop.job, () => mails.add(ANN))
    await shop.once.transaction(shop.job, () => mails.add(ANN))
    expect(await countOf(shop, mails)).toBe(1)
  })

  test('the key from job() finds the job, and starts it only once', async () => {
    const shop = open()
    const mails = mailsOf(shop, { handler: (op: Op) => op.waitFor('go', { timeoutMs: 60_000 }) })
    const [first, second] = [mails.job(ANN), mails.job(ANN)]
    expect([await mails.start(first), await mails.start(first), await mails.start(second)]).toEqual([
      'started',
      'exists',
      'started',
    ])
    expect([await mails.signal(first.key, 'go', 1), await mails.cancel(second.key)]).toEqual(['early', 'cancelled'])
    await workOn(shop, mails)
    expect(await mails.outcomes([first.key, second.key])).toMatchObject([
      { value: { value: 1 } },
      { state: 'rejected' },
    ])
    expect(await mails.cancel('no-such-job')).toBe('notFound')
  })

  test('scope gives such a job its tenant, for cancel and erase', async () => {
    const shop = open()
    const tenant = `acme-${shop.name.key}`
    const mails = mailsOf(shop, { scope: () => tenant })
    const [sent, dropped] = [mails.job(ANN), mails.job(ANN)]
    await Promise.all([mails.start(sent), mails.start(dropped)])
    expect(await mails.cancel({ tenant, key: dropped.key })).toBe('cancelled')
    await workOn(shop, mails)
    expect((await shop.once.admin.erase({ scope: tenant }, ACT)).complete).toBe(true)
    expect(await mails.outcomes([sent])).toEqual([{ state: 'succeeded', isUnavailable: true }])
  })

  test.for<[string, (op: Op, mails: Mails) => unknown]>([
    ['between its steps', (_, mails) => mails.add(ANN)],
    ['in a memo', (op, mails) => op.memo('add', () => mails.add(ANN))],
    [
      'in a call',
      (op, mails) =>
        op.effect('add', { request: null, delivery: 'at-least-once', patienceMs: 0, call: () => mails.add(ANN) }),
    ],
    ['as a copy', (_, mails) => mails.start({ ...mails.job(ANN) })],
    ['with startMany', (_, mails) => mails.startMany([mails.job(ANN)])],
    ['with run', (_, mails) => mails.run(mails.job(ANN))],
    [
      'in its compensation',
      async (op, mails) => {
        await op.transaction('begin', () => null)
        op.onRejected('tell', () => mails.add(ANN))
        return rejected({ code: 'NO' })
      },
    ],
  ])('a handler cannot add one %s', async ([, add]) => {
    const shop = open()
    const mails = mailsOf(shop)
    const errors: unknown[] = []
    const watch = <T>(call: () => Promise<T>) =>
      call().catch((error: unknown) => {
        errors.push(error)
        throw error
      })
    const watched: Mails = {
      ...mails,
      add: (mail) => watch(() => mails.add(mail)),
      start: (job) => watch(() => mails.start(job)),
      startMany: (jobs) => watch(() => mails.startMany(jobs)),
      run: (job) => watch(() => mails.run(job)),
    }
    await expect(shop.once.run(shop.job, (op) => add(op, watched))).rejects.toThrow()
    expect(String(errors[0])).toMatch(/^TypeError: .*each attempt of this handler would add another job/)
    expect(await countOf(shop, mails)).toBe(0)
  })

  test('a step adds it once, although its handler runs again', async () => {
    const shop = open()
    const mails = mailsOf(shop)
    const order = shop.define(async (op) => {
      await op.transaction('tell', () => mails.add(ANN))
      await op.transaction('tell-all', () => mails.startMany([mails.job(ANN), mails.job(ANN)]))
      await op.sleep('nap', 60_000)
    })
    await order.start(shop.job)
    await workOn(shop, order)
    await later(shop)
    await workOn(shop, order, mails)
    expect([await order.outcomes([shop.name]), shop.done]).toMatchObject([
      [{ state: 'succeeded' }],
      ['ann', 'ann', 'ann'],
    ])
  })

  test('outside(), a subscriber, and code that outlives the handler may add one', async () => {
    const shop = open()
    const mails = mailsOf(shop)
    const handlerEnded = Promise.withResolvers<void>()
    const added: Promise<unknown>[] = []
    const unsubscribe = shop.once.subscribe(({ event }) => {
      if (event.startsWith('effect.')) added.push(mails.add(ANN))
    })
    await shop.once.run(shop.job, async (op) => {
      added.push(
        outside(() => mails.add(ANN)),
        handlerEnded.promise.then(() => mails.add(ANN)),
      )
      await op.effect('ping', { request: null, delivery: 'at-least-once', call: () => null })
    })
    unsubscribe()
    handlerEnded.resolve()
    expect(await Promise.all(added)).toEqual(['started', 'started', 'started'])
  })

  test('startMany takes fresh keys only in a guarded transaction, and other keys anywhere', async () => {
    const shop = open()
    const mails = mailsOf(shop)
    const jobs = () => [{ ...mails.job(ANN), delayMs: 1 }, mails.job(ANN)]
    await expect(mails.startMany(jobs())).rejects.toThrow('inside once.transaction')
    expect(await countOf(shop, mails)).toBe(0)
    expect((await shop.once.transaction(shop.job, () => mails.startMany(jobs()))).value).toMatchObject({ started: 2 })
    expect(await mails.startMany([{ scope: mails.name, key: 'welcome:ann', payload: ANN }])).toMatchObject({
      started: 1,
    })
  })

  test('whenExists is refused for a fresh key, and works for a key of the caller', async () => {
    const mails = mailsOf(open())
    await expect(mails.add(ANN, { whenExists: 'latest' })).rejects.toThrow('Give the kind a key')
    const own = { scope: mails.name, key: 'welcome:ann', payload: ANN }
    await mails.start(own)
    expect(await mails.start({ ...own, payload: { to: 'bob' } }, { whenExists: 'replace' })).toBe('replaced')
  })

  test('the fresh key of a job is an ordinary key for other kinds', async () => {
    const shop = open()
    const mails = mailsOf(shop)
    const define = (name: string, more: object) =>
      shop.once.define(`${name}-${shop.name.key}`, { handler: (_op: Op, _mail: Mail) => shop.apply(name), ...more })
    const receipts = define('receipt', { key: ({ to }: Mail) => to })
    const exports = define('export', {
      async handler(op: Op) {
        await receipts.add({ to: op.key })
        await mails.start({ scope: mails.name, key: op.key, payload: ANN })
        await op.sleep('nap', 60_000)
      },
    })
    const job = exports.job(ANN)
    await exports.start(job)
    await workOn(shop, exports)
    await later(shop)
    await workOn(shop, exports)
    expect(await exports.outcomes([job.key])).toMatchObject([{ state: 'succeeded' }])
    await workOn(shop, receipts, mails)
    expect(shop.done.sort()).toEqual(['ann', 'receipt'])
    expect(await receipts.add({ to: exports.job(ANN).key }, { whenExists: 'latest' })).toBe('started')
    expect(await receipts.startMany([receipts.job({ to: exports.job(ANN).key })])).toMatchObject({ started: 1 })
  })

  test.for([false, true])('children keep their keys in each attempt of their parent (scope: %s)', async (hasScope) => {
    const shop = open()
    const mails = mailsOf(shop, hasScope ? { scope: ({ to }: Mail) => to } : {})
    const seen: unknown[] = []
    const order = shop.define(async (op) => {
      seen.push(await op.startChildren('mails', mails, [ANN, ANN], { mayStay: true }))
      await op.sleep('nap', 60_000)
    })
    await order.start(shop.job)
    await workOn(shop, order)
    await later(shop)
    await workOn(shop, order, mails)
    const scope = hasScope ? ['ann', mails.name] : [shop.name.scope]
    expect(seen[0]).toMatchObject([{ scope }, { scope }])
    expect([seen[1], shop.done]).toEqual([seen[0], ['ann', 'ann']])
  })

  test('undefined fields are dropped from a payload, a signal, output and the results of a step and a job', async () => {
    const shop = open()
    const optional = { to: 'ann', coupon: undefined }
    const mails = mailsOf(shop, {
      async handler(op: Op, payload: Mail) {
        const waited = await op.waitFor('go', { timeoutMs: 60_000 })
        const signal = waited.timedOut ? null : waited.value
        op.emit(optional)
        return { payload, signal, step: await op.transaction('write', () => optional), none: undefined }
      },
    })
    const job = mails.job(optional)
    await mails.start(job)
    expect(await mails.start({ ...job, payload: ANN })).toBe('exists')
    await mails.signal(job.key, 'go', optional)
    await workOn(shop, mails)
    expect((await mails.outcomes([job.key]))?.[0]?.value).toStrictEqual({ payload: ANN, signal: ANN, step: ANN })
    expect((await Array.fromAsync(mails.follow(job.key)))[0]).toMatchObject({ value: ANN })
  })

  test.for([undefined, { to: new Map() }, { to: [undefined] }])('the payload %o is refused', async (payload) => {
    const shop = open()
    const mails = mailsOf(shop)
    await expect(mails.add(payload as never)).rejects.toThrow(/payload/)
    await expect(mails.start({ ...shop.name, payload: payload as never })).rejects.toThrow(/payload/)
    expect(await countOf(shop, mails)).toBe(0)
  })
}
