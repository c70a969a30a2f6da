/** The shipped rules and board, with promtool and a real Prometheus. */
import { randomUUID } from 'node:crypto'
import { once as onceEvent } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Registry } from 'prom-client'
import { describe, expect, test, vi } from 'vitest'
import { anchorsOf } from '../../../scripts/docs/markdown.ts'
import { idempotency } from '../../../src/adapters/frameworks/node/index.ts'
import { prometheus } from '../../../src/adapters/prometheus/index.ts'
import { inMemory, onPostgres } from '../../support/scenes/list.ts'
import { canStartPrometheus, promtool, RULES, startPrometheus, testRules } from '../../support/services/prometheus.ts'
import { advance } from '../../support/tables.ts'

const UNTIL = { timeout: 90_000, interval: 100 }
const rules = readFileSync(RULES, 'utf8')
const board = readFileSync('docs/operate/prometheus/board.json', 'utf8')
const page = readFileSync('docs/operate/monitor.md', 'utf8')
const found = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map(([, part = '']) => part)

test('each rule says what to do, and links to a place in the manual that exists', () => {
  const alerts = rules.split('- alert: ').slice(1)
  expect(alerts).not.toEqual([])
  for (const alert of alerts) {
    expect(alert).toMatch(/description: >-\n {12}\S/)
    const [path = '', anchor] = found(alert, /runbook: (docs\/\S+)/g)[0]?.split('#') ?? []
    const anchors = anchorsOf(readFileSync(path, 'utf8'))
    if (anchor !== undefined) expect([...anchors], path).toContain(anchor)
  }
})

test('each metric of the rules and the board exists, and the manual names each one that exists', async () => {
  const registry = new Registry()
  prometheus((await inMemory()).once, registry)
  const names = found(await registry.metrics(), /^# TYPE effectively_once_(\w+)/gm)
  const used = found(rules + board, /effectively_once_(\w+?)(?:_bucket)?\b/g)
  expect(used.filter((name) => !names.includes(name))).toEqual([])
  expect(names.filter((name) => !page.includes(`\`${name}\``))).toEqual([])
})

describe.skipIf(!canStartPrometheus)('promtool', () => {
  const consumed = (result: string, redelivered = false, instance = 'a') =>
    `consumed_total{instance="${instance}",consumer="billing",result="${result}",redelivered="${redelivered}"}`

  test('duplicates after reconnects fire no alert', async () => {
    const series = {
      [consumed('applied')]: '0+10x60',
      [consumed('duplicate', true)]: '0+500x60',
      [consumed('duplicate')]: '0x5 5000x14 10000x39',
    }
    expect(await testRules(series, Object.fromEntries(Array.from({ length: 60 }, (_, minute) => [minute, []])))).toBe(
      '',
    )
  })

  test('the moment between two holds of a scope fires no alert', async () => {
    const series = { 'standstill_oldest_seconds{place="operations",state="due"}': '0x4 600 0x4 600x4' }
    expect(await testRules(series, { 5: [], 6: [], 13: ['OnceJobsWait'] })).toBe('')
  })

  test.for([
    [',at_receiver="true"', []],
    ['', ['OnceCallsFail', 'OnceOperationsFail']],
  ] as const)('failures with the label %j fire %j', async ([label, alerts]) => {
    const series = {
      [`calls_total{effect="post",result="failed"${label}}`]: '0+5x20',
      [`operations_total{part="job",name="notice",result="failed"${label}}`]: '0+5x20',
    }
    expect(await testRules(series, { 15: [...alerts] })).toBe('')
  })

  test('duplicates that last for half an hour fire one', async () => {
    const series = { [consumed('applied')]: '0+10x60', [consumed('duplicate')]: '0+5x40 200x20' }
    expect(await testRules(series, { 25: [], 35: ['OnceDuplicatesPersist'], 50: [] })).toBe('')
  })

  test('the alert on a counter fires for its first value and for a later increase, and ends each time', async () => {
    const firing = { 4: [], 5: ['OnceKeyReused'], 25: [], 31: ['OnceKeyReused'], 50: [] }
    expect(await testRules({ [consumed('mismatch')]: '_x5 1x24 2x30' }, firing)).toBe('')
  })

  test('an old count fires nothing after a gap in the scrapes', async () => {
    expect(await testRules({ [consumed('mismatch')]: '1x20 _x30 1x10' }, { 52: [], 60: [] })).toBe('')
  })

  test('a queue is unread after its last consumer, not during a restart', async () => {
    const series = { 'queue_consumers{queue="billing"}': '1x5 stale _ 2x11 stale _x20 1x5' }
    expect(await testRules(series, { 7: [], 15: [], 22: ['OnceQueueUnread'], 43: [] })).toBe('')
  })

  test('events that are not captured keep their alert between the hourly summaries of the warning', async () => {
    const series = { 'warnings_total{code="not-captured"}': '_x5 1 3x9 23x59 143x80' }
    const lost = ['OnceEventsLost']
    expect(await testRules(series, { 4: [], 5: lost, 75: lost, 135: lost, 150: [] })).toBe('')
  })

  test.for([
    ['calls_total{effect="charge"', 'failed', 'OnceCallsFail'],
    ['calls_total{effect="charge"', 'inDoubt', 'OnceCallsFail'],
    ['operations_total{part="job"', 'failed', 'OnceOperationsFail'],
    ['operations_total{part="webhook"', 'invalid', 'OnceRequestsInvalid'],
  ] as const)('%s}: a few that are %s fire nothing, and all fire within ten minutes', async ([of, result, alert]) => {
    const series = {
      [`${of},result="succeeded"}`]: '0+100x30 3000x14 3100+100x15',
      [`${of},result="${result}"}`]: '0+5x30 250+100x14 1650x15',
    }
    expect(await testRules(series, { 30: [], 39: [alert], 60: [] })).toBe('')
  })

  test('work that moves, and an outage of one scrape, fire nothing', async () => {
    const series = {
      'standstill_oldest_seconds{place="operations",state="due"}': '60x10',
      'standstill_oldest_seconds{place="outbox",state="pending"}': '1 9000 1x8',
      'standstill_oldest_seconds{place="inbox",state="waiting"}': '60x10',
      'purge_lag_seconds{table="inbox"}': '600x10',
      'schedule_late_seconds{name="nightly"}': '10x10',
      'hanging_oldest_seconds{part="route",name="POST /orders"}': '5x10',
      'sample_failed{code="STORE_UNAVAILABLE"}': '0 1 0x8',
    }
    expect(await testRules(series, { 1: [], 2: [], 10: [] })).toBe('')
  })
})

test.skipIf(!canStartPrometheus)(
  'Prometheus scrapes a shop without a worker until an alert fires, and with one until it ends',
  { timeout: 300_000 },
  async (context) => {
    const { once, pool } = await onPostgres(context)
    const registry = new Registry()
    prometheus(once, registry, { cacheMs: 0 })
    const pay = once.define('pay', { handler: () => {} })
    const order = idempotency(once, { scope: () => 'shop', operation: 'POST /orders' }, async (_, response, { tx }) => {
      await pay.startIn(tx, { scope: 'shop', key: randomUUID(), payload: null })
      response.end()
    })
    const shop = createServer((request, response) => {
      if (request.url === '/metrics') void registry.metrics().then((text) => response.end(text))
      else order(request, response)
    }).listen(0, '127.0.0.1')
    context.onTestFinished(() => shop.close().closeAllConnections())
    await onceEvent(shop, 'listening')
    const { port } = shop.address() as AddressInfo
    const server = await startPrometheus(port)
    context.onTestFinished(() => server.stop())
    // Only this alert: on a busy machine the database may also count as unavailable.
    // Pending counts, because it fires only a minute later.
    const firing = () => server.query('ALERTS{alertname="OnceJobsWait"}')

    const headers = { 'idempotency-key': `"${randomUUID()}"` }
    expect((await fetch(`http://127.0.0.1:${port}/orders`, { method: 'POST', headers })).status).toBe(200)
    await advance(pool, 600_000)
    await vi.waitFor(async () => expect(await firing()).toMatchObject([{ job: 'shop', severity: 'critical' }]), UNTIL)

    const worker = once.worker({ kinds: [pay] })
    context.onTestFinished(() => worker.stop())
    await worker.start()
    await vi.waitFor(async () => expect(await firing()).toEqual([]), UNTIL)

    expect(await promtool(['check', 'metrics'], await registry.metrics())).toBe('')
    const { panels } = JSON.parse(board) as { panels: { targets: { expr: string }[] }[] }
    for (const { expr } of panels.flatMap(({ targets }) => targets)) {
      await server.query(expr.replaceAll('$job', 'shop').replaceAll('$__rate_interval', '1m'))
    }
  },
)
