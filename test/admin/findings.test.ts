/** Late schedules and the reports of processes, in `once.admin.standstills` and in `list`. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { adviceFor, FINDING_STEPS } from '../../src/admin/inspection/advice.ts'
import { findingsIn } from '../../src/admin/inspection/handler-and-queue-findings.ts'
import type { ProcessPart, ProcessRow } from '../../src/contracts/store/process-rows.ts'
import { scheduleLateness, storedSchedules } from '../../src/domain/schedule/lateness.ts'
import { createOnce } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { writeRow } from '../support/process-rows.ts'
import { onPostgres } from '../support/scenes/list.ts'
import { HOUR_MS, MINUTE_MS } from './rounds.ts'

test('a stopped schedule is late until it runs again or is retired, and retiring loses no tick', async () => {
  const store = memory()
  const once = createOnce({ store, quiet: true })
  const kind = once.define('report', { handler() {} })
  const visit = async (scope: string) => {
    const schedule = once.schedule('hourly', { everyMs: HOUR_MS, kind, payload: null, scope })
    await schedule.start()
    await schedule.stop()
  }
  const late = async () =>
    (await once.admin.standstills({ stillMs: 24 * HOUR_MS })).findings?.filter(
      ({ state }) => state === 'schedule-late',
    ) ?? []
  // The clock then stands half an hour from each tick.
  store.database.advance(1.5 * HOUR_MS - (store.database.now() % HOUR_MS))
  for (const scope of ['a', 'b', 'c']) await visit(scope)
  expect(scheduleLateness(await storedSchedules(store))).toMatchObject([{ name: 'hourly', lateMs: 0, count: 0 }])
  store.database.advance(HOUR_MS)
  await visit('a')
  store.database.advance(HOUR_MS)
  await visit('c')
  const [found] = await late()
  expect(found).toMatchObject({ name: 'hourly', count: 2, scope: '["b"]' })
  expect(found?.oldestMs).toBeGreaterThan(HOUR_MS)
  expect(await once.admin.retire({ schedule: 'other' })).toBe(0)
  expect(await once.admin.retire({ schedule: 'hourly', scope: 'b' })).toBe(1)
  expect(await once.admin.retire({ schedule: 'hourly' })).toBe(1)
  expect(await late()).toEqual([])
  const jobs = async () => (await once.admin.unfinished({ states: ['processing'] })).length
  const before = await jobs()
  await visit('a')
  expect(await jobs()).toBe(before + 1)
  store.database.advance(HOUR_MS)
  expect(await late()).toMatchObject([{ count: 2 }])
})

const row = (ageMs: number, ...parts: ProcessPart[]): ProcessRow => ({
  id: 'p',
  atMs: 0,
  host: 'web',
  pid: 1,
  version: '1',
  uptimeMs: 0,
  periodMs: 0,
  warnings: {},
  ageMs,
  parts,
})
const consumer = (queue?: ProcessPart['queue'], name = 'billing'): ProcessPart => ({
  part: 'consumer',
  name,
  counts: {},
  queue,
})
const route = (hangingMs: number): ProcessPart => ({ part: 'route', name: 'POST /a', counts: {}, hangingMs })
const read = { name: 'q', ready: 30, consumers: 1 }
const away = { ...consumer(), state: 'disconnected' }

test.for<readonly [string, ProcessRow[], ProcessRow[], string[]]>([
  ['a backlog with a consumer is no finding', [row(0, consumer(read))], [], []],
  ['messages without a consumer are', [row(0, consumer({ ...read, consumers: 0 }))], [], ['queue-unread q 30']],
  ['so is the lag of a log', [row(0, consumer({ name: 'q', lag: 4, consumers: 0 }))], [], ['queue-unread q 4']],
  [
    'only the newest report of a queue counts',
    [row(9, consumer({ ...read, deadLetters: 5 })), row(1, consumer({ ...read, deadLetters: 3 }))],
    [],
    ['dead-letters q 3'],
  ],
  [
    'a consumer that has gone is named once',
    [row(0)],
    [row(5, consumer()), row(9, consumer(read))],
    ['queue-unread q'],
  ],
  ['also without counts of its queue', [], [row(9, consumer())], ['queue-unread of consumer billing']],
  ['a broker that did not answer hides no consumer', [row(0, consumer())], [row(9, consumer(read))], []],
  ['a consumer that has just lost its connection is no finding', [row(0, away)], [row(1, consumer(read))], []],
  ['one that stays without it is', [row(0, away)], [row(1, away), row(2, consumer(read))], ['queue-unread q']],
  ['unless another instance reads', [row(0, away), { ...row(0, consumer(read)), pid: 99 }], [row(1, away)], []],
  [
    'a consumer that is joining is no finding',
    [row(0, { ...consumer({ ...read, consumers: 0 }), state: 'starting' })],
    [],
    [],
  ],
  ['a renamed consumer reads its queue', [row(0, consumer(read, 'new'))], [row(9, consumer(read))], []],
  [
    'a partition that has not moved for five minutes is stalled',
    [
      row(
        0,
        consumer({ name: 'a', lag: 4, stalledMs: 5 * MINUTE_MS }),
        consumer({ name: 'b', lag: 4, stalledMs: 5 * MINUTE_MS - 1 }),
      ),
    ],
    [],
    ['queue-stalled a 4'],
  ],
  [
    'two names on one queue are named, and two instances of one are not',
    [
      row(0, { ...consumer(), places: ['a', 'b'] }),
      row(1, { ...consumer(), places: ['a', 'b'] }, { ...consumer(undefined, 'mails'), places: ['b'] }),
    ],
    [],
    ['queue-shared billing and mails on b'],
  ],
  [
    'queues of one name are not shared if their brokers differ, count only one name, or are away',
    [
      row(
        0,
        { ...consumer(), places: ['a'], broker: 'sqs eu' },
        { ...consumer(undefined, 'mails'), places: ['a'], broker: 'sqs us' },
      ),
      ...[0, 1].map(() =>
        row(0, ...['x', 'y'].map((name) => ({ ...consumer({ name: 'b', consumers: 2 }, name), places: ['b'] }))),
      ),
      row(0, ...['v', 'w'].map((name) => ({ ...consumer(undefined, name), places: ['c'], state: 'disconnected' }))),
    ],
    [],
    [],
  ],
  [
    'skipped records stay listed after later reports',
    [row(0, consumer(read))],
    [row(5, { ...consumer(read), counts: { skipped: 100 } }), row(6, { ...consumer(read), counts: { skipped: 100 } })],
    ['records-skipped billing 100'],
  ],
  ['a row that is cut off proves no absence', [{ ...row(0), partsLeftOut: 1 }], [row(9, consumer(read))], []],
  [
    'a handler hangs after the given time',
    [row(0, route(MINUTE_MS - 1), route(MINUTE_MS))],
    [],
    ['work-hangs route POST /a'],
  ],
])('rows of processes: %s', ([, living, earlier, expected]) => {
  const found = findingsIn(living, [...living, ...earlier], MINUTE_MS)
  expect(found.map(({ state, name, count }) => `${state} ${name} ${count ?? ''}`.trim())).toEqual(expected)
})

test('the commands that list prints for findings end them, and a missing table hides nothing else', async (context) => {
  const { once, store, pool, cli } = await onPostgres(context)
  const schedule = once.schedule('yearly', {
    cron: '0 0 1 1 *',
    kind: once.define('k', { handler() {} }),
    payload: null,
  })
  await schedule.start()
  await schedule.stop()
  await pool.query(`update effectively_once.operation set expires_at = now() - interval '2 days';
    update effectively_once.progress set position = jsonb_set(position::jsonb, '{at}', '"2020-01-01T00:00:00Z"')::text`)
  await writeRow(store, { parts: [route(5 * MINUTE_MS)] })
  const { out } = await cli('list')
  expect(out).toMatch(/^purge-overdue +operations .*^ {2}npx --no effectively-once purge$/ms)
  expect(out).toMatch(/^schedule-late +yearly +1 .*^ {2}npx --no effectively-once retire NAME$/ms)
  expect(out).toMatch(/^work-hangs +route POST \/a .* 5 min .* web-1 7 /m)
  expect((await cli('purge')).code).toBe(0)
  expect(await cli('retire', 'yearly')).toEqual({ code: 0, out: 'retired 1' })
  expect((await cli('retire', 'yearly')).code).toBe(1)
  expect((await cli('list', '--still-ms', String(HOUR_MS))).out).toMatch(/^Nothing needs attention/m)
  await pool.query('drop table effectively_once.process')
  expect(await once.admin.standstills({ of: 'inbox' })).toMatchObject({
    unread: [{ of: 'inbox', source: 'processes' }],
  })
  expect(await cli('list')).toMatchObject({ code: 1, out: expect.stringContaining('Could not inspect the processes') })
})

test('docs/reference/cli.md explains every state of a finding', () => {
  const page = readFileSync('docs/reference/cli.md', 'utf8')
  expect(Object.keys(FINDING_STEPS).filter((state) => !page.includes(`- \`${state}\`: `))).toEqual([])
})

test('standstills name the next step once for each place and state, with the sentences of list', () => {
  const group = { state: 'quarantined', count: 1, oldestMs: 0, groups: 1, first: { id: '1' } } as const
  const standstills = (['inbox', 'inbox', 'outbox'] as const).map((of) => ({ ...group, of }))
  const findings = [{ of: 'inbox', state: 'purge-overdue', name: 'marks', oldestMs: 0 }] as const
  expect(adviceFor({ standstills, findings, unread: [] }, 'postgres').map(({ commands }) => commands[0])).toEqual([
    'npx --no effectively-once redrive ID --inbox --actor YOU --reason WHY',
    'npx --no effectively-once redrive ID --outbox --actor YOU --reason WHY',
    'npx --no effectively-once purge',
  ])
})
