/** Jobs in each state in which release 0.3.0 can leave them. */
import * as api from '@opentelemetry/api'
import { expect, test } from 'vitest'
import { idempotency, operationStatus } from '../../src/adapters/frameworks/fetch/index.ts'
import { identify } from '../../src/domain/operation/identity.ts'
import type { LiveOp } from '../../src/index.ts'
import { startSdk, tracedOnce } from '../adapters/otel/sdk.ts'
import { ACT, again, drained, type Loaded, named, operation, post, scope } from './shop.ts'

export function jobCases(loaded: () => Loaded): void {
  /** The function runs the jobs of this kind that are due, and returns the payloads of all runs so far. */
  function jobsOf(name: string, options: object = {}) {
    const { once } = loaded()
    const payloads: number[] = []
    const kind = once.define(name, { ...options, handler: (_op, payload: number) => void payloads.push(payload) })
    return { kind, work: () => drained(once.worker({ kinds: [kind] })).then(() => payloads) }
  }

  test('a delayed job runs only if its time has come', async () => {
    expect([await jobsOf('delayed').work(), await jobsOf('tomorrow').work()]).toEqual([[1], []])
    expect(await loaded().once.admin.show(named('tomorrow'))).toMatchObject({ state: 'processing' })
  })

  test.for(['failed', 'expired'])('the %s job stays parked until a redrive', async (name) => {
    const { work } = jobsOf(name)
    expect(await work()).toEqual([])
    await loaded().once.admin.redrive(named(name), ACT)
    expect(await work()).toEqual([1])
  })

  test('a job that was about to be parked does not run, and a repeated start parks it', async () => {
    const { kind, work } = jobsOf('unparked', { whenExpired: 'keep' })
    expect(await work()).toEqual([])
    await kind.start({ ...operation('unparked', 1), madeAt: new Date('2020-01-01') })
    await loaded().once.admin.redrive(named('unparked'), ACT)
    expect(await work()).toEqual([1])
  })

  test('a job that was cancelled before its first run never runs', async () => {
    const { kind, work } = jobsOf('withdrawn')
    expect(await kind.run(operation('withdrawn', 1))).toMatchObject({ rejection: { code: 'CANCELLED' } })
    expect(await work()).toEqual([])
  })

  test('the waiting run of `latest` gets a newer payload', async () => {
    const { kind, work } = jobsOf('latest')
    expect(await kind.start(operation('latest', 3), { whenExists: 'latest' })).toBe('replaced')
    expect(await work()).toEqual([3])
  })

  test('the jobs that a killed worker has not finished run once, and the others do not run', async () => {
    const unfinished = (await loaded().once.admin.unfinished({ states: ['processing'], limit: 1_000 })).filter(
      ({ kind }) => kind === 'short',
    )
    expect(unfinished.length).toBeGreaterThanOrEqual(5)
    const ran = await jobsOf('short').work()
    expect(ran.map((n) => `job ${n}`).sort()).toEqual(unfinished.map(({ key }) => String(key)).sort())
  })

  test('a call that a crash has left in doubt is repeated with its key', async () => {
    const { once } = loaded()
    const sent: unknown[] = []
    const handler = (op: LiveOp<unknown>) =>
      op.effect('charge', {
        request: null,
        delivery: 'keyed',
        call: (_, { idempotencyKey }) => sent.push(idempotencyKey),
      })
    await drained(once.worker({ kinds: [once.define('calling', { handler })] }))
    expect(sent).toEqual([(await once.transaction(operation('provider'), again)).value])
  })

  test('a step whose failure was withdrawn runs again', async () => {
    const outcome = await loaded().once.run(operation('forgotten'), async (op) => [
      await op.transaction('seat', () => '7A'),
      await op.memo('number', again),
    ])
    expect(outcome).toMatchObject({ value: ['7A', 17] })
  })

  test('a job continues the trace of its request, whose timeline has the job and the repeat', async () => {
    startSdk()
    const once = tracedOnce(loaded().store)
    const seen: unknown[] = []
    const handler = () => {
      const context = api.trace.getActiveSpan()?.spanContext()
      seen.push(context?.traceId, context?.traceState?.serialize())
    }
    await drained(once.worker({ kinds: [once.define('traced', { handler })] }))
    expect(seen).toEqual(['7'.repeat(32), 'shop=a'])
    const idOf = (name: string) => identify(named(name).scope, named(name).key).id
    const { entries } = await once.admin.timeline({ id: idOf('starter') })
    expect(entries).toContainEqual(expect.objectContaining({ part: 'job', id: idOf('traced') }))
    expect(entries).toContainEqual(expect.objectContaining({ event: 'repeated', count: 1 }))
  })

  test('an accepted job runs, has its status at the stored address, and is erased with its request', async () => {
    const { once } = loaded()
    expect(await jobsOf('report').work()).toEqual([{ month: 11 }])
    const route = idempotency(once, { scope, operation: 'POST /reports', statusPath: '/operations' }, again)
    const { location } = (await (await route(post('/reports', 'key of the report'))).json()) as { location: string }
    const status = await operationStatus(once, { scope })(new Request(`http://shop.test${location}`))
    expect(await status.json()).toMatchObject({ state: 'completed' })
    const report = await once.admin.erase({ scope: ['shop', 'POST /reports'], key: 'key of the report' }, ACT)
    expect(report).toMatchObject({ operations: 2, left: [] })
  })
}
