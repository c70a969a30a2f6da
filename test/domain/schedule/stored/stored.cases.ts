/** The schedules of `kind.schedule`. The cases hold on every store with jobs. */

import { expect, test } from 'vitest'
import { definedKind } from '../../../../src/domain/job/kind.ts'
import { engineOf } from '../../../../src/domain/operation/engine.ts'
import { schedulesIn } from '../../../../src/domain/schedule/stored/rows.ts'
import { startTicks } from '../../../../src/domain/schedule/stored/start-ticks.ts'
import { createOnce, type LiveKind, type LiveOp, outside } from '../../../../src/index.ts'
import { HOUR_MS } from '../../../../src/shared/time-units.ts'
import { passTick } from '../../../../tools/testing/pass-time.ts'
import { eventually } from '../../../support/eventually.ts'
import { keyOf } from '../../../support/scenes/card.ts'
import { ACT, DOWN, type Shop } from '../../job/cancel/cancel.cases.ts'
import { afterRetention, workOn } from '../../job/family/family.cases.ts'
import { rewind } from './rewind.ts'

type Op = LiveOp<unknown>
type Report = { team: string; to?: string | undefined }
type Reports = LiveKind<unknown, Report, unknown>

export const ACME = { team: 'acme' }

/** Ticks once an hour, last `agoMinutes` ago, so that no real tick falls into a test. */
export function hourly(agoMinutes = 30): {
  cron: string
  ticks: (count: number) => string[]
  before: (count: number) => number
} {
  const lastMs = (Math.floor(Date.now() / 60_000) - agoMinutes) * 60_000
  return {
    cron: `${new Date(lastMs).getUTCMinutes()} * * * *`,
    ticks: (count) =>
      Array.from({ length: count }, (_, at) => new Date(lastMs - (count - 1 - at) * HOUR_MS).toISOString()),
    before: (count) => lastMs - count * HOUR_MS + 60_000,
  }
}

function reportsOf(shop: Shop, more: object = {}): Reports {
  return shop.once.define(`report-${shop.name.key}`, { handler: (op: Op) => shop.apply(op.key), ...more })
}

const keysOf = async (kind: Reports, filter = {}) => (await kind.schedules(filter)).schedules.map(({ key }) => key)
const findingsOf = async ({ once }: Shop, { name }: Reports) =>
  ((await once.admin.standstills()).findings ?? []).filter((finding) => finding.name === name)

export function storedCases(open: () => Shop): void {
  callCases(open)
  tickCases(open)
  operatorCases(open)
  endCases(open)
  scopeCases(open)
  versionCases(open)
}

const BY_TEAM = { scope: ({ team }: Report) => team }
const rowsOf = async ({ once }: Shop, { name }: Reports) => (await once.admin.schedules({ kind: name })).schedules

function endCases(open: () => Shop): void {
  test('unschedule keeps the due and the missed ticks, and the row goes with the last of them', async () => {
    const [shop, { cron, before, ticks }] = [open(), hourly()]
    const reports = reportsOf(shop)
    await reports.schedule('a', { cron, payload: ACME })
    await rewind(shop.once, reports.name, before(3))
    expect([await reports.unschedule('a'), await reports.unschedule('a')]).toEqual(['removed', 'notFound'])
    expect(await keysOf(reports)).toEqual([])
    await workOn(shop, reports)
    expect(shop.done).toEqual([`a@${ticks(1)[0]}`])
    expect(await rowsOf(shop, reports)).toMatchObject([{ isEnded: true, missed: 2, nextAtMs: null }])
    await shop.once.admin.catchUp({ schedule: reports.name }, ACT)
    await workOn(shop, reports)
    expect(shop.done.sort()).toEqual(ticks(3).map((at) => `a@${at}`))
    expect(await rowsOf(shop, reports)).toEqual([])
  })

  test.for(['dismiss', 'erase', 'unschedule'] as const)("an operator's %s removes an ended schedule", async (act) => {
    const [shop, { cron, before }] = [open(), hourly()]
    const [reports, { admin }] = [reportsOf(shop), shop.once]
    await reports.schedule('a', { cron, payload: ACME })
    await rewind(shop.once, reports.name, before(3))
    await workOn(shop, reports)
    await reports.unschedule('a')
    expect(await findingsOf(shop, reports)).toMatchObject([{ state: 'ticks-missed', count: 2 }])
    if (act === 'dismiss') await admin.catchUp({ schedule: reports.name }, { ...ACT, dismiss: true })
    else if (act === 'erase') await admin.erase({ scope: reports.name }, ACT)
    else await admin.unschedule({ kind: reports.name }, ACT)
    expect(await rowsOf(shop, reports)).toEqual([])
  })

  test('setting an equal schedule ends the wait for a clock that was ahead', async () => {
    const [shop, { cron, before, ticks }] = [open(), hourly()]
    const reports = reportsOf(shop)
    await reports.schedule('a', { cron, payload: ACME })
    await rewind(shop.once, reports.name, before(-9_000))
    expect(await reports.schedule('a', { cron, payload: ACME })).toBe('unchanged')
    expect(await rowsOf(shop, reports)).toMatchObject([{ nextAtMs: Date.parse(String(ticks(1))) + HOUR_MS }])
  })
}

function scopeCases(open: () => Shop): void {
  test('after a kind has got a scope, schedule and unschedule find its former schedules', async () => {
    const [shop, { cron, before, ticks }] = [open(), hourly()]
    const former = reportsOf(shop)
    for (const key of 'ab') await former.schedule(key, { cron, payload: ACME })
    await rewind(shop.once, former.name, before(1))
    const reports = reportsOf(shop, BY_TEAM)
    expect(await reports.unschedule({ tenant: 'other', key: 'a' })).toBe('notFound')
    expect(await reports.schedule('a', { cron, payload: ACME })).toBe('unchanged')
    expect(await reports.unschedule({ tenant: 'acme', key: 'b' })).toBe('removed')
    await workOn(shop, reports)
    expect(shop.done.sort()).toEqual([`a@${ticks(1)[0]}`, `b@${ticks(1)[0]}`])
    expect(await rowsOf(shop, reports)).toMatchObject([{ key: 'a', scope: ['acme', reports.name] }])
  })

  test('a worker moves them to their tenants before they are due, so that erase finds them', async () => {
    const [shop, { cron }] = [open(), hourly()]
    await reportsOf(shop).schedule('a', { cron, payload: { team: shop.name.key } })
    await workOn(shop, reportsOf(shop, BY_TEAM))
    expect(await shop.once.admin.erase({ scope: shop.name.key }, ACT)).toMatchObject({ schedules: 1 })
  })

  test('a schedule that a process without the scope sets again ticks once, with the later payload', async () => {
    const [shop, { cron, before }] = [open(), hourly()]
    const former = reportsOf(shop)
    const reports = reportsOf(shop, { ...BY_TEAM, handler: (_op: Op, { to }: Report) => shop.apply(String(to)) })
    await reports.schedule('a', { cron, payload: { ...ACME, to: 'ann' } })
    await rewind(shop.once, reports.name, before(1))
    await former.schedule('a', { cron, payload: { ...ACME, to: 'bob' } })
    await workOn(shop, reports)
    expect(shop.done).toEqual(['bob'])
    expect(await rowsOf(shop, reports)).toHaveLength(1)
  })

  test('a former schedule whose payload has no tenant goes on, and refuses a second one with its key', async () => {
    const [shop, { cron, before }] = [open(), hourly()]
    await reportsOf(shop).schedule('a', { cron, payload: {} as Report })
    const reports = reportsOf(shop, BY_TEAM)
    await rewind(shop.once, reports.name, before(1))
    await workOn(shop, reports)
    expect(shop.done).toHaveLength(1)
    await expect(reports.schedule('a', { cron, payload: ACME })).rejects.toThrow('Unschedule that one first')
    expect(await reports.unschedule({ scope: reports.name, key: 'a' })).toBe('removed')
    expect(await reports.schedule('a', { cron, payload: ACME })).toBe('created')
  })

  test('a schedule whose tenant a deploy has changed waits with its ticks, and is listed', async () => {
    const [shop, { cron, before }] = [open(), hourly()]
    await reportsOf(shop, BY_TEAM).schedule('a', { cron, payload: ACME })
    const reports = reportsOf(shop, { scope: ({ team }: Report) => ['eu', team] })
    await rewind(shop.once, reports.name, before(1))
    await workOn(shop, reports)
    expect(shop.done).toEqual([])
    expect(await findingsOf(shop, reports)).toMatchObject([{ state: 'schedule-late' }])
  })
}

function versionCases(open: () => Shop): void {
  const schemaOf = (validate: (value: Report) => object) => ({ '~standard': { version: 1, vendor: 'test', validate } })

  test('a payload reaches the handler of its version, with the output of its schema, until it is set again', async () => {
    const [shop, { cron, before }] = [open(), hourly()]
    const first = reportsOf(shop, { schema: schemaOf((value) => ({ value: { ...value, to: 'default' } })) })
    await first.schedule('a', { cron, payload: ACME })
    const reports = reportsOf(shop, {
      version: 2,
      schema: schemaOf((value) => (value.to ? { value } : { issues: [{ message: 'missing' }] })),
      handler: (_op: Op, { to }: Report) => shop.apply(`2 ${to}`),
      earlier: { 1: (_op: Op, { to }: Report) => shop.apply(`1 ${to}`) },
    })
    await reports.schedule('b', { cron, payload: { ...ACME, to: 'ann' } })
    await rewind(shop.once, reports.name, before(1))
    await workOn(shop, reports)
    expect(shop.done.sort()).toEqual(['1 default', '2 ann'])
    expect(await first.schedule('b', { cron, payload: { ...ACME, to: 'ann' } })).toBe('changed')
    expect(await reports.schedule('b', { cron, payload: { ...ACME, to: 'ann' } })).toBe('changed')
  })

  test.for([
    [1, 2],
    [2, 1],
  ])('a schedule of version %i waits for a handler, and is listed', async ([stored, version]) => {
    const [shop, { cron, before, ticks }] = [open(), hourly()]
    await reportsOf(shop, { version: stored }).schedule('a', { cron, payload: ACME })
    const reports = reportsOf(shop, { version })
    await rewind(shop.once, reports.name, before(1))
    await workOn(shop, reports)
    expect(shop.done).toEqual([])
    expect(await findingsOf(shop, reports)).toMatchObject([{ state: 'schedule-late' }])
    await reports.schedule('a', { cron, payload: ACME })
    await workOn(shop, reports)
    expect(shop.done).toEqual([`a@${ticks(1)[0]}`])
  })
}

function callCases(open: () => Shop): void {
  test('an equal schedule changes nothing, and keeps its due tick', async () => {
    const [shop, { cron, before, ticks }] = [open(), hourly()]
    const reports = reportsOf(shop)
    expect(await reports.schedule(7, { cron, payload: { team: 'acme', to: 'ann' } })).toBe('created')
    await rewind(shop.once, reports.name, before(1))
    expect(await reports.schedule('7', { cron, timeZone: undefined, payload: { to: 'ann', team: 'acme' } })).toBe(
      'unchanged',
    )
    await workOn(shop, reports)
    expect(shop.done).toEqual([`7@${ticks(1)[0]}`])
    expect(await reports.schedule(7, { cron, payload: ACME })).toBe('changed')
    expect(await reports.schedule(7, { everyMs: { days: 1 }, payload: ACME })).toBe('changed')
    expect((await reports.schedules()).schedules).toMatchObject([
      { key: '7', everyMs: 24 * HOUR_MS, payload: ACME, missed: 0 },
    ])
    expect([await reports.unschedule(7), await reports.unschedule(7)]).toEqual(['removed', 'notFound'])
  })

  test('both calls commit or roll back with a guarded transaction, even if they are not awaited', async () => {
    const [shop, { cron }] = [open(), hourly()]
    const reports = reportsOf(shop)
    await reports.schedule('old', { cron, payload: ACME })
    const swap = () => {
      void reports.schedule('new', { cron, payload: ACME })
      void reports.unschedule('old')
      return keysOf(reports)
    }
    await expect(shop.once.transaction(shop.job, () => swap().then(() => Promise.reject(DOWN)))).rejects.toBe(DOWN)
    expect(await keysOf(reports)).toEqual(['old'])
    expect(await shop.once.transaction(shop.job, swap)).toMatchObject({ value: ['new'] })
    expect(await keysOf(reports)).toEqual(['new'])
  })

  test('a handler can end its own schedule', async () => {
    const [shop, { cron, before }] = [open(), hourly()]
    const reports: Reports = reportsOf(shop, {
      handler: (op: Op) => op.transaction('end', () => reports.unschedule('a')),
    })
    await reports.schedule('a', { cron, payload: ACME })
    await rewind(shop.once, reports.name, before(1))
    await workOn(shop, reports)
    expect(await keysOf(reports)).toEqual([])
  })

  test('tenants have their own keys and pages, and erase removes the schedules of one', async () => {
    const [shop, { cron, before }] = [open(), hourly()]
    const reports = reportsOf(shop, { key: () => 'unused', scope: ({ team }: Report) => team })
    const [tenant, other] = [shop.name.key, `${shop.name.key}-2`]
    for (const key of ['a', 'b', 'c']) await reports.schedule(key, { cron, payload: { team: tenant } })
    await reports.schedule('a', { cron, payload: { team: other } })
    const first = await reports.schedules({ tenant, limit: 2 })
    const second = await reports.schedules({ tenant, limit: 2, after: first.after })
    expect([...first.schedules, ...second.schedules].map(({ key }) => key).sort()).toEqual(['a', 'b', 'c'])
    expect(second.after).toBeUndefined()
    await expect(reports.unschedule('a')).rejects.toThrow('{ tenant, key }')
    await expect(reports.schedules({ tenant: undefined })).rejects.toThrow(TypeError)
    expect(await reports.unschedule({ tenant, key: 'c' })).toBe('removed')

    await rewind(shop.once, reports.name, before(1))
    await workOn(shop, reports)
    const erased = { operations: 2, schedules: 2, complete: true }
    expect(await shop.once.admin.erase({ scope: tenant }, { ...ACT, dryRun: true })).toMatchObject(erased)
    expect(await shop.once.admin.erase({ scope: tenant }, ACT)).toMatchObject(erased)
    expect((await reports.schedules()).schedules).toMatchObject([{ key: 'a', scope: [other, reports.name] }])
  })

  test('a payload is encrypted, and gets the current key at its next tick', async () => {
    const [shop, { cron }] = [open(), hourly()]
    const { store } = engineOf('test', shop.once)
    const withKeys = (current: string, keys: Record<string, Uint8Array>) => {
      const once = createOnce({ store, quiet: true })
      const encryption = { current, keys }
      return {
        once,
        kind: once.define(`r-${shop.name.key}`, { encryption, handler: (_op, { team }: Report) => shop.apply(team) }),
      }
    }
    const [old, fresh] = [{ old: keyOf(5) }, { fresh: keyOf(6) }]
    const { kind } = withKeys('old', old)
    await kind.schedule('a', { cron, payload: ACME })
    const rows = await (await store.schedules?.())?.page({ kind: kind.name, limit: 1, withPayload: true })
    expect(JSON.stringify(rows)).toMatch(/^(?!.*acme).*encrypted:/)
    const [both, later] = [withKeys('fresh', { ...old, ...fresh }), withKeys('fresh', fresh)]
    expect((await later.kind.schedules()).schedules).toMatchObject([{ payload: undefined, failure: 'SECRET_MISSING' }])
    await passTick(both.once, both.kind, 'a')
    await passTick(later.once, later.kind, 'a')
    await workOn(later, later.kind)
    expect(shop.done).toEqual(['acme', 'acme'])
  })

  test('reencryptSchedules gives each payload the current key, as setting an equal schedule does', async () => {
    const [shop, { cron }] = [open(), hourly()]
    const withKeys = (current: string, ...names: string[]) => {
      const encryption = { current, keys: Object.fromEntries(names.map((name) => [name, keyOf(name.length)])) }
      const once = createOnce({ store: engineOf('test', shop.once).store, quiet: true })
      return once.define(`r-${shop.name.key}`, { encryption, handler(_op, _payload: Report) {} })
    }
    for (const key of 'ab') await withKeys('old', 'old').schedule(key, { cron, payload: ACME })
    await withKeys('lost', 'lost').schedule('c', { cron, payload: ACME })
    const both = withKeys('fresh', 'old', 'fresh')
    expect(await both.schedule('a', { cron, payload: ACME })).toBe('unchanged')
    expect(await both.reencryptSchedules()).toEqual({ changed: 1, unreadable: 1 })
    const { schedules } = await withKeys('fresh', 'fresh').schedules()
    expect(Object.fromEntries(schedules.map(({ key, payload, failure }) => [key, payload ?? failure]))).toEqual({
      a: ACME,
      b: ACME,
      c: 'SECRET_MISSING',
    })
  })
}

function tickCases(open: () => Shop): void {
  test('a running worker starts the ticks of a new schedule, and none after unschedule', async () => {
    const shop = open()
    const reports = reportsOf(shop)
    await using worker = shop.once.worker({ kinds: [reports] })
    await worker.start()
    await reports.schedule('a', { cron: '* * * * * *', payload: ACME })
    await eventually('a tick', () => shop.done.length > 0)
    await reports.unschedule('a')
    await worker.drain()
    expect((await shop.once.admin.overview()).schedules).not.toContainEqual(
      expect.objectContaining({ name: reports.name }),
    )
  })

  test('several workers start each tick once, also after the purge has forgotten its job', async () => {
    const [shop, { cron, before, ticks }] = [open(), hourly()]
    const reports = reportsOf(shop)
    for (const key of 'abc') await reports.schedule(key, { cron, catchUp: 'all', payload: ACME })
    await rewind(shop.once, reports.name, before(3))
    const started: number[] = []
    shop.once.subscribe(({ event, count }) => void (event === 'schedule.ticked' && started.push(Number(count))))
    await Promise.all([1, 2, 3].map(() => workOn(shop, reports)))
    await afterRetention(shop)
    await workOn(shop, reports)
    expect(shop.done.sort()).toEqual(['a', 'b', 'c'].flatMap((key) => ticks(3).map((at) => `${key}@${at}`)))
    expect(started).toEqual([3, 3, 3])
  })

  test('a worker that has read a schedule before its change or removal starts nothing from that copy', async () => {
    const [shop, { cron, before }] = [open(), hourly()]
    const reports = reportsOf(shop, { handler: (_op: Op, { team }: Report) => shop.apply(team) })
    for (const key of ['changed', 'removed']) await reports.schedule(key, { cron, payload: { team: 'former' } })
    await rewind(shop.once, reports.name, before(1))
    const host = { engine: engineOf('test', shop.once), kind: definedKind(reports) }
    const { rows, nowMs } = await (await schedulesIn(host.engine.store)).due(reports.name, 2)
    await reports.schedule('changed', { cron, payload: ACME })
    await shop.once.admin.unschedule({ id: String(rows.find(({ key }) => key === 'removed')?.id) }, ACT)
    await startTicks(host, rows, nowMs)
    await workOn(shop, reports)
    expect([rows.length, shop.done]).toEqual([2, ['acme']])
  })

  test('the due ticks of former times still start after a change, and the past ticks of the new times do not', async () => {
    const [shop, former, between, latest] = [open(), hourly(), hourly(20), hourly(10)]
    const reports = reportsOf(shop)
    await reports.schedule('a', { cron: former.cron, catchUp: 'all', payload: ACME })
    await rewind(shop.once, reports.name, former.before(2))
    for (const { cron } of [between, latest]) await reports.schedule('a', { cron, catchUp: 'all', payload: ACME })
    await workOn(shop, reports)
    expect(shop.done.sort()).toEqual(former.ticks(2).map((at) => `a@${at}`))
    expect((await passTick(shop.once, reports, 'a'))?.at.getTime()).toBe(Date.parse(String(latest.ticks(1))) + HOUR_MS)
  })

  test.for([
    ['beside', ['processing', 'processing']],
    ['skip', ['processing', 'notFound']],
    ['replace', ['rejected', 'processing']],
  ] as const)('overlap %s decides about an unfinished job', async ([overlap, expected]) => {
    const shop = open()
    const reports = reportsOf(shop)
    await reports.schedule('a', { cron: hourly().cron, overlap, payload: ACME })
    const ticks = [await passTick(shop.once, reports, 'a'), await passTick(shop.once, reports, 'a')]
    const shown = ticks.map((tick) => shop.once.admin.show({ scope: reports.name, key: `a@${tick?.at.toISOString()}` }))
    expect((await Promise.all(shown)).map((one) => one?.state ?? 'notFound')).toEqual(expected)
  })

  test('a paused kind stores the jobs of its ticks, and they can be cancelled', async () => {
    const [shop, { cron, before, ticks }] = [open(), hourly()]
    const reports = reportsOf(shop)
    await reports.schedule('a', { cron, catchUp: 'all', payload: ACME })
    await shop.once.admin.pause({ kind: reports.name }, { ...ACT, onNotice() {} })
    await rewind(shop.once, reports.name, before(2))
    await workOn(shop, reports)
    expect(await reports.cancel(`a@${ticks(2)[0]}`)).toBe('cancelled')
    await shop.once.admin.resume({ kind: reports.name }, ACT)
    await workOn(shop, reports)
    expect(shop.done).toEqual([`a@${ticks(1)[0]}`])
  })

  test('a job that has the key of a tick holds up neither that schedule nor the others', async () => {
    const [shop, { cron, before, ticks }] = [open(), hourly()]
    const reports = reportsOf(shop)
    for (const key of 'ab') await reports.schedule(key, { cron, catchUp: 'all', payload: ACME })
    await reports.start({ scope: reports.name, key: `a@${ticks(2)[0]}`, payload: { team: 'by hand' } })
    await rewind(shop.once, reports.name, before(2))
    await workOn(shop, reports)
    expect(shop.done).toHaveLength(4)
    expect(shop.warnings).toContainEqual(expect.objectContaining({ code: 'tick-mismatch' }))
  })
}

function operatorCases(open: () => Shop): void {
  test('the ticks that the default leaves out are listed, until catchUp starts them', async () => {
    const [shop, { cron, before, ticks }] = [open(), hourly()]
    const reports = reportsOf(shop)
    await reports.schedule('a', { cron, payload: ACME })
    await reports.schedule('stated', { cron, catchUp: 'none', payload: ACME })
    await rewind(shop.once, reports.name, before(3))
    expect(await findingsOf(shop, reports)).toMatchObject([{ state: 'schedule-late' }])
    await workOn(shop, reports)
    expect(shop.done).toEqual([`a@${ticks(1)[0]}`])
    expect(await findingsOf(shop, reports)).toMatchObject([
      { state: 'ticks-missed', count: 2, ticks: { first: ticks(3)[0] } },
    ])
    expect(await shop.once.admin.catchUp({ schedule: reports.name }, ACT)).toBe('queued')
    await workOn(shop, reports)
    expect(shop.done.sort()).toEqual(ticks(3).map((at) => `a@${at}`))
    expect(await findingsOf(shop, reports)).toEqual([])
  })

  test('a schedule that a new schema refuses is listed, holds up no other, and keeps its tick for a correction', async () => {
    const [shop, { cron, before, ticks }] = [open(), hourly()]
    await reportsOf(shop).schedule('bad', { cron, payload: { team: 'secret' } })
    const validate = (value: Report) => (value.team === 'acme' ? { value } : { issues: [{ message: 'unknown' }] })
    const reports = reportsOf(shop, { schema: { '~standard': { version: 1, vendor: 'test', validate } } })
    await expect(reports.schedule('other', { cron, payload: { team: 'x' } })).rejects.toMatchObject({
      name: 'InvalidPayload',
    })
    await reports.schedule('good', { cron, payload: ACME })
    await rewind(shop.once, reports.name, before(1))
    await workOn(shop, reports)
    expect(shop.done).toEqual([`good@${ticks(1)[0]}`])
    expect(await findingsOf(shop, reports)).toMatchObject([{ state: 'schedule-late' }])
    expect((await reports.schedules()).schedules.filter(({ failure }) => failure)).toMatchObject([{ key: 'bad' }])
    expect(shop.warnings.map(({ code, message }) => `${code} ${message}`).join()).toMatch(/^(?!.*secret).*tick-failed/)

    await reports.schedule('bad', { cron, payload: ACME })
    await workOn(shop, reports)
    expect(shop.done).toContain(`bad@${ticks(1)[0]}`)
    expect(await findingsOf(shop, reports)).toEqual([])
  })

  test('an operator sees schedules without their payloads, and removes one or all of a kind', async () => {
    const [shop, { cron }] = [open(), hourly()]
    const [reports, { admin }] = [reportsOf(shop), shop.once]
    for (const key of 'abc') await outside(() => reports.schedule(key, { cron, payload: ACME }))
    const { schedules } = await admin.schedules({ kind: reports.name })
    expect(JSON.stringify(schedules)).not.toContain('acme')
    const id = String(schedules[0]?.id)
    expect(await admin.unschedule({ id }, ACT)).toEqual({ removed: 1 })
    await expect(admin.unschedule({ kind: undefined as never }, ACT)).rejects.toThrow(TypeError)
    expect(await admin.unschedule({ kind: reports.name }, { ...ACT, dryRun: true })).toEqual({ removed: 2 })
    expect(await admin.unschedule({ kind: reports.name }, ACT)).toEqual({ removed: 2 })
    expect(await keysOf(reports)).toEqual([])
  })
}
