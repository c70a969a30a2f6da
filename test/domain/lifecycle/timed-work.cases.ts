/** The claims about `once.work({ forMs })` that depend on the store. Each call here returns early, because it runs out of work. */
import { expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import type { LiveOp, WorkLeft } from '../../../src/index.ts'
import { passTime } from '../../../tools/testing/index.ts'
import { appOn, job } from './work.cases.ts'

const LONG = { forMs: 600_000 }
const DAY_MS = 86_400_000
const SOON = { minMs: 50, maxMs: 50 }
const ACT = { actor: 'ann', reason: 'a test' }
const DONE = { isDone: true, kinds: [], hasEvents: false }

export function timedWorkCases(open: () => Store<unknown> | Promise<Store<unknown>>): void {
  test('a call follows jobs, sleeps, events and retries, leaves later work, and then nothing runs', async () => {
    const { once, define, ran, parts } = appOn(await open())
    const last = define('last')
    const failsOnce = (name: string) => {
      if (!ran.includes(name)) throw new Error(`${ran.push(name)}`)
    }
    const first = once.define('first', {
      backoff: SOON,
      async handler(op) {
        failsOnce('job fails')
        await op.sleep('nap', 100)
        await op.transaction('tell', async ({ outbox }) => void (await outbox.add({ topic: 'told', payload: null })))
      },
    })
    async function handle() {
      failsOnce('listener fails')
      await last.start(job())
    }
    await first.start(job())
    await define('tomorrow').start(job(), { delayMs: DAY_MS })
    const left = await once.work({ ...LONG, listeners: { teller: { topics: ['told'], backoff: SOON, handle } } })
    expect(left).toEqual({ ...DONE, nextInMs: expect.toSatisfy((ms: number) => ms > DAY_MS / 2) })
    expect([ran, await parts()]).toEqual([['job fails', 'listener fails', 'last'], []])
  })

  test('overlapping calls of two processes run each job once, and one that returns does not stop another', async () => {
    const store = await open()
    const apps = [appOn(store), appOn(store)]
    const ran: string[] = []
    const handler = (op: LiveOp<unknown>) => op.sleep('nap', 50).then(() => void ran.push(op.key))
    const [kind] = apps.map(({ once }) => once.define('mail', { handler }))
    const jobs = Array.from({ length: 12 }, job)
    await kind?.startMany(jobs)
    await Promise.all(apps.flatMap(({ once }) => [once.work(LONG), once.work(LONG)]))
    expect(ran.toSorted()).toEqual(jobs.map(({ key }) => key).toSorted())
    expect(await Promise.all(apps.map(({ parts }) => parts()))).toEqual([[], []])
  })

  test('a call in a guarded handler begins after the commit', async () => {
    const { once, define, ran } = appOn(await open())
    const mail = define('mail')
    let working: Promise<WorkLeft> | undefined
    const route = idempotency(once, { scope: () => 'shop', operation: 'POST /' }, async () => {
      working = once.work(LONG)
      // Loads the code of the call, which would otherwise have ended before the job exists.
      await import('../../../src/domain/lifecycle/timed-work.ts')
      await mail.start(job())
      return new Response()
    })
    await route(
      new Request('http://127.0.0.1/', { method: 'POST', headers: { 'idempotency-key': crypto.randomUUID() } }),
    )
    expect([await working, ran]).toEqual([{ ...DONE, nextInMs: null }, ['mail']])
  })

  test('a paused kind is left out, and events without a listener are named', async () => {
    const { once, define, ran } = appOn(await open())
    await define('mail').start(job())
    await once.admin.pause({ kind: 'mail' }, ACT)
    await once.transaction(job(), ({ outbox }) => outbox.add({ topic: 'told', payload: null }))
    expect([await once.work(LONG), ran]).toEqual([{ isDone: false, kinds: [], hasEvents: true, nextInMs: null }, []])
  })

  test('from its third stop in a row without progress a job fails, and a finished step begins the count anew', async () => {
    const { once, warned } = appOn(await open())
    let [begun, steps] = [0, 0]
    const slow = once.define('slow', {
      backoff: { minMs: 1, maxMs: 1 },
      failuresMax: 2,
      async handler(op) {
        for (let step = 0; step < steps; step++) await op.memo(`step-${step}`, () => step)
        begun += 1
        await new Promise((resolve) => op.signal.addEventListener('abort', resolve))
        op.signal.throwIfAborted()
      },
    })
    await slow.start(job())
    const seen: string[] = []
    for (let stops = 1; stops <= 6; stops++) {
      if (stops === 3) steps += 1
      const worker = once.worker({ kinds: [slow], stopTimeoutMs: 0, pollMs: 10 })
      await worker.start()
      await expect.poll(() => begun, { timeout: 60_000 }).toBe(stops)
      await worker.stop()
      const [stopped] = await once.admin.unfinished({ states: ['processing', 'parked'] })
      seen.push(`${stopped?.state} ${stopped?.failures}`)
    }
    expect(seen).toEqual([...Array(4).fill('processing 0'), 'processing 1', 'parked 2'])
    expect(warned).toEqual(['job-failed', 'job-parked'])
  })
}

/** The memory store has no inspector. */
export function timedListCases(open: () => Store<unknown> | Promise<Store<unknown>>): void {
  test('between two calls a job lacks no worker, unless its kind is unknown, it fails, or it has waited long', async () => {
    const store = await open()
    const { once, define } = appOn(store)
    const mail = define('mail')
    const broken = once.define('broken', {
      backoff: { minMs: DAY_MS, maxMs: DAY_MS },
      handler: () => Promise.reject(new Error('no')),
    })
    await broken.start(job())
    await once.work(LONG)
    await passTime(once, DAY_MS)
    await mail.start(job())
    await appOn(store).define('unknown').start(job())
    const listed = async () =>
      (await once.admin.standstills({ stillMs: 0 })).standstills.map(({ state, name }) => `${state} ${name}`).toSorted()
    await expect.poll(listed).toEqual(['job-fails broken', 'no-worker unknown'])
    await passTime(once, 660_000)
    expect(await listed()).toEqual(['no-worker broken', 'no-worker mail', 'no-worker unknown'])
  })
}
