/**
 * The tables of `list` for work that waits for an act of an operator. A row is one operation, call or message.
 *
 * @module
 */

import { ACCOUNT_STEP, quarantineStep } from '../../../src/admin/inspection/advice.ts'
import { type ListedCall, orderText, WHY_LISTED } from '../../../src/admin/inspection/unaccounted-calls.ts'
import { inFull } from '../../../src/admin/next-step.ts'
import {
  type Advice,
  BOUNDED_CALL_STEP,
  CANCELLED_STEP,
  COMPENSATED_FAILURE_STEP,
  callerStep,
  changedStep,
  expiredStep,
  finalStepAdvice,
  hasCompensatedFailure,
  hasOtherCode,
  isKept,
  isParkedByCall,
  isParkedByRefusal,
  isSecondRefund,
  needsCaller,
  REFUSED_CALL_STEP,
  reasonText,
  redriveStep,
  resolveStep,
  secondRefundStep,
} from '../../../src/admin/operation-advice.ts'
import { labelOf, type OrderMoney } from '../../../src/admin/order-money.ts'
import { heldSteps, isHeldEvent } from '../../../src/admin/parked-webhook-advice.ts'
import type { Quarantined } from '../../../src/admin/repair/quarantine.ts'
import type { JobSummary } from '../../../src/contracts/store/job/job-store.ts'
import { withPlace } from '../../../src/domain/stored/failure-text.ts'
import { age, type NextStep, type Table } from '../table.ts'
import { NO_KIND, withCancelNote } from './groups.ts'

export interface Entries extends Quarantined {
  readonly operations: readonly JobSummary[]
  readonly effects: readonly ListedCall[]
  /** Of the operations in all these lists. */
  readonly money?: readonly OrderMoney[] | undefined
}

export type EntryList = Exclude<keyof Entries, 'money'>

export const ENTRY_LISTS: readonly EntryList[] = ['operations', 'effects', 'outbox', 'inbox']

export const ENTRY_TABLES: Record<EntryList, (entries: Entries) => Table> = {
  operations: operationTable,
  effects: effectTable,
  outbox: outboxTable,
  inbox: inboxTable,
}

function operationTable({ operations, money = [] }: Entries): Table {
  const others = operations.filter((job) => !isKept(job) && !isHeldEvent(job) && !isSecondRefund(job))
  const advice: Advice[] = [
    ['See the steps, calls and history of one', 'show ID'],
    ...(operations.some(({ unknownEffects }) => unknownEffects.length > 0) ? [resolveStep()] : []),
    ...(operations.some(({ cancelled }) => cancelled) ? [CANCELLED_STEP] : []),
    ...(operations.some(isKept) ? [expiredStep()] : []),
    ...(operations.some(isSecondRefund) ? [secondRefundStep()] : []),
    ...heldSteps(operations.filter(isHeldEvent).map(({ reason }) => reason)),
    ...(others.some(({ state }) => state === 'parked') ? [redriveStep()] : []),
    ...(others.some(isParkedByRefusal) ? [REFUSED_CALL_STEP] : []),
    ...(others.some(isParkedByCall) ? [BOUNDED_CALL_STEP] : []),
    ...(others.some(hasCompensatedFailure) ? [COMPENSATED_FAILURE_STEP] : []),
    ...finalStepAdvice(others.map(({ reason }) => reason)),
    ...(others.some(hasOtherCode) ? [changedStep()] : []),
    ...(others.some(needsCaller) ? [callerStep(others.filter(needsCaller))] : []),
  ]
  return {
    title: 'Unfinished operations',
    next: advice.map(inFull),
    columns: ['ID', 'STATE', 'AGE', 'SCOPE', 'KEY', 'KIND', 'REASON', 'CALLS WITHOUT A KNOWN RESULT', 'ORDER'],
    rows: operations.map((job) => [
      job.id,
      job.state === 'processing' && needsCaller(job) ? 'needs-caller' : job.state,
      age(job.ageMs),
      job.scope,
      job.key ?? '-',
      withCancelNote(job.kind ?? NO_KIND, job.cancelled),
      withPlace(reasonText(job.reason), job.place) ?? '-',
      job.unknownEffects
        .map(
          ({ name, ageMs, providerKey }) =>
            `${name} (${age(ageMs)}, ${providerKey ? `provider key ${providerKey}` : 'search by your reference'})`,
        )
        .join(', '),
      labelOf(money, job.id) || null,
    ]),
  }
}

export function effectTable({ effects, money = [] }: Pick<Entries, 'effects' | 'money'>): Table {
  const causes = new Set(effects.map(({ cause }) => cause ?? 'extra'))
  return {
    title: 'Calls that took effect, or may have, and that no outcome accounts for',
    next: [...[...causes].map((cause): NextStep => [`${cause}: ${WHY_LISTED[cause]}`]), ACCOUNT_STEP],
    columns: [
      'OPERATION',
      'AGE',
      'SCOPE',
      'EFFECT',
      'TOOK EFFECT',
      'PROVIDER KEY',
      'CAUSE',
      'ORDER',
      'ITS OTHER CALLS',
    ],
    rows: effects.map((call) => [
      call.id,
      age(call.ageMs),
      call.scope,
      call.effect,
      call.applied ? 'yes' : 'perhaps',
      call.providerKey,
      call.cause ?? 'extra',
      orderText(call, money) || '-',
      call.otherCalls?.join(', ') || '-',
    ]),
  }
}

function outboxTable({ outbox }: Entries): Table {
  return {
    title: 'Messages that could not be published (outbox)',
    next: [quarantineStep('outbox')],
    columns: ['ID', 'SINCE', 'TOPIC', 'BLOCKS ITS KEY', 'REASON', 'LAST ERROR'],
    rows: outbox.map(({ id, quarantinedAtMs, topic, reason, lastError, stopsKey, waitingBehind }) => [
      id,
      new Date(quarantinedAtMs).toISOString(),
      topic,
      stopsKey ? blockText(waitingBehind) : 'no',
      reason,
      lastError ?? '-',
    ]),
  }
}

function blockText(waitingBehind: number | undefined): string {
  return waitingBehind === undefined ? 'yes' : `yes, ${waitingBehind} waiting`
}

const EXPIRED_MESSAGE: NextStep = [
  'An expired message may have been applied before. Look in your own data before a redrive',
]

function inboxTable({ inbox }: Entries): Table {
  return {
    title: 'Messages that a consumer could not process (inbox)',
    next: [quarantineStep('inbox'), ...(inbox.some(({ reason }) => reason === 'expired') ? [EXPIRED_MESSAGE] : [])],
    columns: [
      'ID',
      'SINCE',
      'CONSUMER',
      'TOPIC',
      'MESSAGE ID',
      'REASON',
      'ORDERING KEY',
      'BLOCKS ITS KEY',
      'LAST ERROR',
    ],
    rows: inbox.map(
      ({ id, quarantinedAt, consumer, topic, messageId, reason, orderingKey, waitingBehind, lastError }) => [
        id,
        quarantinedAt.toISOString(),
        consumer,
        topic,
        messageId ?? '-',
        reason,
        orderingKey,
        waitingBehind === undefined ? orderingKey && 'no' : blockText(waitingBehind),
        lastError ?? '-',
      ],
    ),
  }
}
