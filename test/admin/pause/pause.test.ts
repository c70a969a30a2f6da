import { Registry } from 'prom-client'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { prometheus } from '../../../src/adapters/prometheus/index.ts'
import { UnhandledJobs } from '../../../src/domain/job/worker/unhandled-jobs.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { createOnce } from '../../../src/index.ts'
import { Reporter } from '../../../src/shared/reporter.ts'
import { oncePerTicket } from '../../../tools/console/acts/act.ts'
import { preview } from '../../../tools/console/acts/preview.ts'
import type { Asking } from '../../../tools/console/handler-types.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import { postgresHarness } from '../../support/harnesses/postgres.ts'
import { onPostgres } from '../../support/scenes/list.ts'
import { ANN, pauseTests } from './pause.cases.ts'

describe('memory', () => pauseTests(memoryHarness))
describe('PostgreSQL', () => pauseTests(postgresHarness({})))

test('a misspelt name is reported with the known ones', async () => {
  const warn = vi.fn()
  const once = createOnce({ store: memory(), logger: { warn, info() {}, error() {} } })
  once.define('charge', { handler() {} })
  expect(await once.admin.pause({ kind: 'chrage' }, ANN)).toBe('unknownName')
  expect(JSON.stringify(warn.mock.calls)).toMatch(/act-refused.*perhaps nothing has stopped. Known: charge\./)
  expect(await once.admin.pause({ listener: 'charge' }, ANN)).toBe('unknownName')
})

test.each([
  [{}, ANN, 'exactly one'],
  [{ kind: 'a', consumer: 'a' }, ANN, 'exactly one'],
  [{ kind: '' }, ANN, 'takes a name'],
  [{ kind: 'a', scope: 'acme' }, ANN, 'scope'],
  [{ kind: 'a' }, { actor: 'ann' }, 'reason'],
  [{ kind: 'a' }, { ...ANN, forMs: 0 }, 'forMs'],
  [{ kind: 'a' }, { ...ANN, dryRun: true }, 'dryRun'],
])('a pause of %j with %j is refused', async (reference, options, words) => {
  const { admin } = createOnce({ store: memory() })
  await expect(admin.pause(reference as never, options as never)).rejects.toThrow(words)
  expect((await admin.overview()).pauses).toBeUndefined()
})

test('a paused kind has a gauge, and the workers of other kinds do not call it unclaimed', async () => {
  const opened = await memoryHarness.open()
  const { store } = opened
  const once = createOnce({ store, quiet: true })
  onTestFinished(() => once.close().then(() => opened.close()))
  for (const key of ['pay', 'mail']) await once.define(key, { handler() {} }).start({ scope: 'shop', key, payload: 1 })
  await once.admin.pause({ kind: 'pay' }, ANN)
  await opened.advance(120_000)
  const emit = vi.fn()
  await new UnhandledJobs(store, [], new Reporter({ quiet: true }), emit).look()
  expect(emit.mock.calls).toMatchObject([[{ event: 'unclaimed', kind: 'mail' }]])
  const registry = new Registry()
  prometheus(once, registry)
  await eventually('it is scraped', async () =>
    (await registry.metrics()).includes('paused_seconds{part="kind",name="pay"}'),
  )
})

test('the commands pause, list, resume and audit', async (context) => {
  const { once, cli } = await onPostgres(context)
  const by = ['--actor', 'ann', '--reason', 'outage']
  await once.define('pay', { handler() {} }).start({ scope: 'shop', key: 'a', payload: null })
  expect(await cli('pause', '--kind', 'pay', '--for', '6h', ...by)).toMatchObject({ code: 0 })
  expect((await cli('list')).out).toMatch(/^paused +kind +pay +\d+ \w+ +in 6 h +ann +outage$/m)
  expect((await once.admin.timeline({ id: identify('shop', 'a').id })).next).toMatchObject([{ event: 'paused' }])
  expect(await cli('resume', '--kind', 'pya', ...by)).toEqual({
    code: 1,
    out: expect.stringContaining('Paused: kind pay'),
  })
  expect(await cli('resume', '--kind', 'pay', ...by)).toMatchObject({ code: 0 })
  expect(await once.admin.audit()).toMatchObject([
    { subject: 'pay', text: 'ann resumed the kind. Reason: outage' },
    { subject: 'pay', text: 'ann paused the kind for 6 h. Reason: outage' },
  ])
  expect(await cli('pause', '--kind', 'pya', ...by)).toEqual({ code: 1, out: expect.stringContaining('Known: pay') })
})

test('a dialog of the console does not end a pause that another person has made since', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  once.define('pay', { handler() {} })
  const asking = { admin: once.admin, person: { name: 'bob', role: 'operator' } } as unknown as Asking
  const open = async (verb: 'pause' | 'resume') => {
    const act = { act: verb, part: 'kind', name: 'pay' } as const
    const { version } = await preview(asking, { act })
    return () => oncePerTicket()(asking, { act, version, reason: 'why', ticket: '1' })
  }
  expect(await (await open('pause'))()).toMatchObject({ answer: 'paused', isDone: true })
  const stale = await open('resume')
  await once.admin.pause({ kind: 'pay' }, ANN)
  expect(await stale()).toMatchObject({ answer: 'changed' })
  expect(await (await open('resume'))()).toMatchObject({ answer: 'resumed', isDone: true })
})
