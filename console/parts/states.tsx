/**
 * The stored states and causes in a reader's words. A state of a later release is shown by its code.
 *
 * @module
 */

import type { ListedJob } from '../../src/admin/search/list-jobs.ts'
import type { StandstillState } from '../../src/contracts/store/admin/inspector.ts'
import type { FindingState } from '../../src/domain/standstill/finding.ts'
import { visible } from './format.ts'
import { Badge, type Tone } from './layout.tsx'

const PROBLEM_TITLES: Readonly<Record<StandstillState | FindingState, string>> = {
  unknown: 'Calls with an unknown result',
  parked: 'Parked operations',
  refused: 'Jobs that a provider has refused',
  'needs-caller': 'Requests that wait for their caller',
  'no-worker': 'Jobs without a worker',
  'job-fails': 'Jobs that keep failing',
  'job-hangs': 'Jobs that hang',
  'call-hangs': 'Calls that hang',
  'call-fails': 'Calls that fail',
  'hangs-after-call': 'Work that hangs after a call',
  unaccounted: 'Unaccounted calls',
  'no-relay': 'Events without a relay',
  'relay-stalled': 'A relay publishes nothing',
  'other-cluster': 'The database was moved or copied',
  'no-queue': 'Events that no queue takes',
  'broker-refuses': 'Events that the broker refuses',
  unconfirmed: 'Events that the broker does not confirm',
  'no-consumer': 'Messages without a consumer',
  'no-handler': 'Messages without a handler',
  'handler-fails': 'Messages whose handler fails',
  'handler-hangs': 'Messages whose handler hangs',
  'key-stopped': 'Messages that wait for an earlier one',
  quarantined: 'Messages in quarantine',
  blocking: 'Transactions that block others',
  'left-open': 'Transactions that were left open',
  'transaction-hangs': 'Transactions that hang',
  'read-only': 'The database is read-only',
  paused: 'Paused work',
  'purge-overdue': 'The purge is overdue',
  'schedule-late': 'Late schedules',
  'schedule-shared': 'Schedules that wait for another kind',
  'ticks-missed': 'Missed ticks of schedules',
  'work-hangs': 'Handlers that hang',
  'queue-unread': 'Queues without a consumer',
  'queue-stalled': 'Partitions that do not move',
  'queue-shared': 'Consumers that share a queue',
  'records-skipped': 'Records that a consumer has missed',
  'not-captured': 'Events that are kept for Debezium',
  'connector-stopped': 'Debezium does not read its slot',
  'dead-letters': 'Dead letters',
  'commits-lost': 'The database has lost commits',
  'server-check': 'Work waits for the check of a new server',
}

const CAUSES: Readonly<Record<string, string>> = {
  unknown: 'Result unknown',
  parked: 'Parked',
  'refused-call': 'Parked by a refused call',
  'lost-final-step': 'May have lost a final step',
  expired: 'Expired, may be a repeat',
  'shared-id': 'Webhook event, may be a repeat',
  'other-secret': 'Webhook event, may be for another route',
  'other-type': 'Webhook event, has the id of another type',
  invalid: 'The broker cannot take it',
  undecodable: 'Cannot be read',
  poison: 'Crashes the relay',
  exhausted: 'All attempts failed',
  refused: 'Refused by the handler',
  mismatch: 'Same id, other content',
  'no-identity': 'Has no id',
  'job-fails': 'Fails, and is retried',
  'no-queue': 'No queue takes it',
  'broker-refuses': 'Refused by the broker',
  unconfirmed: 'Not confirmed',
  'key-stopped': 'Waits for an earlier one',
  'handler-fails': 'Fails, and is retried',
  'no-handler': 'No handler',
  waiting: 'Waiting or running',
}

const TONES: Readonly<Record<string, Tone>> = {
  succeeded: 'good',
  applied: 'good',
  published: 'good',
  processing: 'info',
  pending: 'info',
  due: 'info',
  running: 'info',
  retrying: 'warn',
  waiting: 'info',
  unknown: 'warn',
  parked: 'bad',
  quarantined: 'bad',
}

const lookUp = <Value,>(words: Readonly<Record<string, Value>>, code: string) =>
  Object.hasOwn(words, code) ? words[code] : undefined

export const WHY_LISTED = {
  extra: 'A proof has shown it',
  cancelled: 'The operation was aborted',
  replaced: 'The job was replaced',
  resolved: 'The operation was resolved as not applied',
  declined: 'Another payment was declined',
  children: 'Its child jobs stay',
  signal: 'Signal not acted on',
  refused: 'Another call was refused',
  rejected: 'The handler rejected the operation, and kept the payment',
  open: 'The payment was booked while it was still open',
  sibling: 'It ended after the rejection',
  partial: 'Its refunds add up to less than its amount',
  failed: 'The refund has failed',
  exhausted: 'The job has used up its attempts',
  repaid: 'Later steps have returned its amount, so its undo has not',
  changed: 'Its request has changed, and it may be refunded already',
} as const

export function problemTitleOf(state: string, of?: string): string {
  if (state === 'quarantined' && of === 'outbox') return 'Events in quarantine'
  if (state === 'no-handler' && of === 'operations') return 'Waiting jobs without a handler'
  return lookUp(PROBLEM_TITLES, state) ?? visible(state)
}

export function causeOf(cause: string, of: string): string {
  if (of === 'operations' && cause === 'refused') return 'Refused by a provider'
  return lookUp(CAUSES, cause) ?? visible(cause)
}

export function State({ state }: { readonly state: string }) {
  return <Badge tone={lookUp(TONES, state)}>{visible(state)}</Badge>
}

/** Why a job does not run. */
export function Why({ why }: Pick<ListedJob, 'why'>) {
  return why ? <p class="muted">{visible(why.text).replace(/^./, (first) => first.toUpperCase())}.</p> : null
}
