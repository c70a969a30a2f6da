/** Each state has a row in `list`, a card in the console, a gauge and an alert. A new state does not compile without its entry. */
import { readFileSync } from 'node:fs'
import { Registry } from 'prom-client'
import { describe, expect, test, vi } from 'vitest'
import { prometheus } from '../../../src/adapters/prometheus/index.ts'
import { adviceFor, FINDING_STEPS } from '../../../src/admin/inspection/advice.ts'
import type { Standstill, StandstillPlace, StandstillState } from '../../../src/contracts/store/admin/inspector.ts'
import type { Finding, FindingState } from '../../../src/domain/standstill/finding.ts'
import { findingTable } from '../../../tools/cli/list/findings.ts'
import { groupTables, isEntryGroup, totalTable } from '../../../tools/cli/list/groups.ts'
import { inMemory, onPostgres, UNTIL } from '../../support/scenes/list.ts'
import { canStartPrometheus, testRules } from '../../support/services/prometheus.ts'

interface Watched {
  readonly of: StandstillPlace
  readonly gauge: string
  readonly alert: string
  /** While the state lasts. Default: the gauge is an age that grows. */
  readonly series?: Readonly<Record<string, string>>
}

const age = (of: StandstillPlace, state: string, alert: string): Watched => ({
  of,
  gauge: `standstill_oldest_seconds{place="${of}",state="${state}"}`,
  alert,
})
const level = (of: StandstillPlace, gauge: string, value: number, alert: string): Watched => ({
  of,
  gauge,
  alert,
  series: { [gauge]: `${value}x10` },
})
const DUE = age('operations', 'due', 'OnceJobsWait')
const PENDING = age('outbox', 'pending', 'OnceEventsWait')
const PARKED = age('outbox', 'parked', 'OnceEventsWait')
const WAITING = age('inbox', 'waiting', 'OnceMessagesWait')
const HANGING: Watched = { of: 'operations', gauge: 'hanging_oldest_seconds', alert: 'OnceHandlerHangs' }

const STATES: Readonly<Record<StandstillState | FindingState, Watched>> = {
  unknown: age('operations', 'unknown', 'OnceOutcomeUnknown'),
  parked: age('operations', 'parked', 'OnceNeedsRepair'),
  refused: age('operations', 'refused', 'OnceNeedsRepair'),
  'needs-caller': age('operations', 'needs-caller', 'OnceRequestHalfDone'),
  'no-worker': DUE,
  'job-fails': age('operations', 'job-fails', 'OnceJobKeepsFailing'),
  'job-hangs': DUE,
  'call-hangs': HANGING,
  'call-fails': {
    ...age('operations', 'call-fails', 'OnceCallsFail'),
    series: { 'calls_total{result="failed"}': '0+1x10' },
  },
  'hangs-after-call': HANGING,
  unaccounted: age('effects', 'unaccounted', 'OnceOutcomeUnknown'),
  'no-relay': PENDING,
  'relay-stalled': PENDING,
  'other-cluster': PENDING,
  'no-queue': PARKED,
  'broker-refuses': PARKED,
  unconfirmed: PARKED,
  'no-consumer': WAITING,
  'no-handler': WAITING,
  'handler-fails': WAITING,
  'handler-hangs': WAITING,
  'key-stopped': WAITING,
  quarantined: age('inbox', 'quarantined', 'OnceNeedsRepair'),
  blocking: age('transactions', 'blocking', 'OnceDatabaseBlocked'),
  'left-open': age('transactions', 'left-open', 'OnceDatabaseBlocked'),
  'transaction-hangs': { ...HANGING, of: 'transactions' },
  'read-only': level('transactions', 'standstills{place="transactions",state="read-only"}', 1, 'OnceDatabaseBlocked'),
  paused: level('operations', 'paused_seconds', 3_601, 'OncePauseForgotten'),
  'purge-overdue': level('operations', 'purge_lag_seconds', 3_601, 'OncePurgeOverdue'),
  'schedule-late': { of: 'operations', gauge: 'schedule_late_seconds', alert: 'OnceScheduleLate' },
  'schedule-shared': level(
    'operations',
    'standstills{place="operations",state="schedule-shared"}',
    1,
    'OnceScheduleShared',
  ),
  'ticks-missed': level('operations', 'standstills{place="operations",state="ticks-missed"}', 1, 'OnceTicksMissed'),
  'work-hangs': HANGING,
  'queue-unread': level('inbox', 'queue_consumers', 0, 'OnceQueueUnread'),
  'queue-stalled': level('inbox', 'queue_troubles{state="queue-stalled"}', 1, 'OnceQueueStalled'),
  'queue-shared': level('inbox', 'queue_troubles{state="queue-shared"}', 1, 'OnceMessagesMissed'),
  'records-skipped': level('inbox', 'queue_troubles{state="records-skipped"}', 1, 'OnceMessagesMissed'),
  'not-captured': age('outbox', 'not-captured', 'OnceDebeziumStopped'),
  'connector-stopped': age('outbox', 'connector-stopped', 'OnceDebeziumStopped'),
  'commits-lost': level('operations', 'standstills{place="operations",state="commits-lost"}', 1, 'OnceCommitsLost'),
  'server-check': DUE,
  'dead-letters': level('inbox', 'queue_dead_letters', 1, 'OnceNeedsRepair'),
}
/** `list` shows these one by one, and sums them up. Any other state needs a table of groups. */
const ENTRIES = ['unknown', 'parked', 'refused', 'needs-caller', 'unaccounted', 'quarantined']

const titles = /const PROBLEM_TITLES[^}]+/.exec(readFileSync('console/parts/states.tsx', 'utf8'))?.[0]

/** This state means jobs in one place, and messages in the other. */
const STRANDED = level('operations', 'standstills{place="operations",state="no-handler"}', 1, 'OnceJobsStranded')

describe.each([...Object.entries(STATES), ['no-handler', STRANDED] as const])(
  '%s',
  (state, { of, gauge, alert, series = { [gauge]: '0+60x10' } }) => {
    const group = { of, state, name: 'pay', count: 1, oldestMs: 1, groups: 1, first: { id: '1' } }
    const standstills = [group as Standstill]

    test('has a row in list, and a card with a title and advice', () => {
      const ofGroups = ENTRIES.includes(state)
        ? [totalTable(standstills.filter(isEntryGroup))]
        : groupTables(standstills)
      const isFinding = state === 'no-handler' ? of === 'operations' : state in FINDING_STEPS
      const tables = isFinding ? [findingTable([group as Finding], undefined)] : ofGroups
      expect(tables.flatMap(({ rows }) => rows.map(([first]) => first))).toEqual([state])
      expect(titles).toMatch(new RegExp(`^  '?${state}'?: '`, 'm'))
      expect(adviceFor({ standstills, unread: [] }, 'postgres')).toHaveLength(1)
    })

    test.skipIf(!canStartPrometheus)('has a gauge, and an alert within ten minutes', async (context) => {
      const registry = new Registry()
      const { once } = await (['OnceDebeziumStopped', 'OnceCommitsLost'].includes(alert)
        ? onPostgres(context)
        : inMemory())
      prometheus(once, registry)
      await vi.waitFor(async () => expect(await registry.metrics()).toContain(`effectively_once_${gauge} `), UNTIL)
      expect(await testRules(series, { 9: [alert] })).toBe('')
    })
  },
)
