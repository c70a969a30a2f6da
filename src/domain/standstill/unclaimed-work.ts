/**
 * Unclaimed work: warns about jobs and events that no process takes. A cheap question comes first, because the inspector reads
 * every unfinished row.
 *
 * @module
 */

import type { StandstillState } from '../../contracts/store/admin/inspector.ts'
import type { Store } from '../../contracts/store/store.ts'
import { LIST } from '../../shared/cli-command.ts'
import type { Reporter } from '../../shared/reporter.ts'
import { quoted } from '../outage/connection-warnings.ts'
import { standstills } from './standstills.ts'
import { lackingWorker } from './why-waiting.ts'

/** A worker or relay with the default `pollMs` takes new work sooner. */
const UNCLAIMED_MS = 2_500
const BUSY: readonly StandstillState[] = ['job-hangs', 'call-hangs', 'hangs-after-call']

/** Resolves to true if it has warned. */
type Report = (store: Store<unknown>, reporter: Reporter) => Promise<boolean>

export const REPORT_UNCLAIMED: Readonly<Record<'jobs' | 'outbox', Report>> = {
  async jobs(store, reporter) {
    const due = await lackingWorker(store, await store.jobs.overdue(), UNCLAIMED_MS)
    if (due.every(({ overdueMs }) => overdueMs < UNCLAIMED_MS)) return false
    const groups = (await standstills(store, { of: 'operations', stillMs: UNCLAIMED_MS })).standstills
    const kind = groups.find(({ state }) => state === 'no-worker')?.name
    const isBusy = groups.some(({ state }) => BUSY.includes(state))
    if (kind === undefined || isBusy) return false
    const next = `Call once.work() in a process that defines the kind. ${LIST} shows them`
    reporter.report('no-worker', `Jobs of kind ${quoted(kind)} are due, but no worker takes them. ${next}`)
    return true
  },
  async outbox(store, reporter) {
    if ((await store.outbox.pending()).relayAlive) return false
    const groups = (await standstills(store, { of: 'outbox', stillMs: UNCLAIMED_MS })).standstills
    const topic = groups.find(({ state }) => state === 'no-relay')?.name
    if (topic === undefined) return false
    const next = `Call once.listen or once.relay({ broker }).start(); if another process does, read its log. ${LIST} shows them`
    reporter.report('no-relay', `Events of topic ${quoted(topic)} wait, but no relay or listener takes them. ${next}`)
    return true
  },
}
