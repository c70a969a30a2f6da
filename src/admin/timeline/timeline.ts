/**
 * Timeline: one history of a request, its jobs and its events, whichever of them is named.
 *
 * @module
 */

import { normalisedId } from '../../domain/inbox/message/identity.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { repeatEntries } from '../../domain/repeat/timeline-entries.ts'
import { LINKS_MAX } from '../../domain/transaction/links.ts'
import { describe, refuseUnknownOptions } from '../../shared/options.ts'
import { RELATIVES_MAX } from '../inspection/children.ts'
import { isRefund, type MoneyCall, type OrderMoney } from '../order-money.ts'
import { findId, isName } from '../reference.ts'
import { moneyOf } from '../search/money/money.ts'
import type { Hit } from '../search/query.ts'
import { whyEachWaits } from '../waiting-job-advice.ts'
import type { Entries, TimelineEntry } from './entry.ts'
import { HISTORY_MAX } from './history.ts'
import { isOfBatch, type LinkedOperation } from './linked-operation.ts'
import { LinkedRecords, MESSAGES_MAX, OPERATIONS_MAX, type RecordReference, STARTERS_MAX } from './linked-records.ts'
import { nextOf } from './next-step.ts'
import { operationEntries, type Placed } from './operation-entries.ts'
import { parentsIn, type TimelineParent } from './parents.ts'

/** The id of an operation or its `op_` reference, or the id of a message. */
export type TimelineReference = { readonly id: string } | { readonly messageId: string }

/** It can be passed to `JSON.stringify`. Without entries if nothing is stored under this name. */
export interface Timeline extends Entries {
  /** Of the orders of the named operation, or else of the other ones. Absent if none has a call with money. */
  readonly money?: readonly OrderMoney[] | undefined
  /** The named message as `find` lists it, if the store has a trace of it. */
  readonly message?: Hit | undefined
  /** Lists the operations that have children, and begins with the named one. The timeline leaves it out if none has any. */
  readonly parents?: readonly TimelineParent[] | undefined
}

const WHO = 'once.admin.timeline'

export async function timeline(engine: Engine<unknown>, reference: TimelineReference): Promise<Timeline> {
  const named = await checked(engine, reference)
  if (named === undefined) return { entries: [], next: [], unrecorded: [] }
  const { name, traits } = engine.store
  if (traits?.partitioned === true && 'id' in named) {
    return {
      entries: [],
      next: [],
      unrecorded: [`The store "${name}" finds no operation by its id, and keeps no links.`],
    }
  }
  const records = new LinkedRecords(engine)
  const first = await records.gather(named)
  const unsearched = new Set<string>()
  const money = shownOf(await moneyOf(engine, [...records.operations.keys()], unsearched), named)
  await records.include(money.flatMap(refundsOf))
  const operations = [...records.operations.values()]
  const repeats = await repeatEntries(engine, [...records.operations.keys(), ...records.messageIds])
  // Counts outlast their operation, whose id would then pass for a message's.
  const counts = repeats.entries.filter(({ part, id }) => part === 'delivery' || records.operations.has(id))
  const others = [...records.messages, { ...repeats, entries: counts }]
  const placed = operations.flatMap((operation) => operationEntries(operation, records))
  const hasLinks = (await engine.store.inspector?.())?.lineage !== undefined
  const gaps = hasLinks
    ? gapsOf(records, first)
    : [`The store "${name}" keeps no links between operations, jobs and events.`]
  const whys = await whyEachWaits(
    engine.store,
    operations.flatMap(({ job }) => (typeof job?.dueInMs === 'number' ? job : [])),
  )
  const entries = sorted(placed, others).map((entry) => withOpening(entry, money))
  const namedId = 'messageId' in named ? normalisedId(named.messageId) : undefined
  const message = records.messages.flatMap(({ hits = [] }) => hits).find(({ id }) => id === namedId)
  const parents = parentsIn(operations, 'id' in named ? named.id : undefined)
  return {
    ...(money.length > 0 && { money }),
    ...(message && { message }),
    ...(parents.length > 0 && { parents }),
    entries,
    next: [
      ...operations.flatMap((operation) => nextOf(operation, whys.get(operation.id), operations.length === 1)),
      ...others.flatMap(({ next }) => next),
    ],
    unrecorded: [
      ...new Set([
        ...(entries.length === 0 ? [] : gaps),
        ...unsearched,
        ...others.flatMap(({ unrecorded }) => unrecorded),
      ]),
    ],
  }
}

/** The step of such a call is done, but its money has not moved by that. */
function withOpening(entry: TimelineEntry, money: readonly OrderMoney[]): TimelineEntry {
  const { id, name, event } = entry
  const opens = ({ operation, effect, openedId }: MoneyCall) => operation === id && effect === name && openedId
  if (event !== 'applied' || !money.some(({ calls }) => calls.some(opens))) return entry
  return { ...entry, event: 'opened', text: `the call ${name} opened a payment` }
}

function shownOf(all: readonly OrderMoney[], named: RecordReference): OrderMoney[] {
  const paid = all.filter(({ calls }) => calls.length > 0)
  const own = paid.filter(({ operations }) => 'id' in named && operations.includes(named.id))
  return own.length > 0 ? own : paid
}

/** A refund that the application has started later has no link to its payment. Another payment keeps its own timeline. */
function refundsOf({ paymentJobs, calls }: OrderMoney): string[] {
  return [...new Set([...paymentJobs.map(({ id }) => id), ...calls.filter(isRefund).map(({ operation }) => operation)])]
}

async function checked({ store }: Engine<unknown>, reference: TimelineReference): Promise<RecordReference | undefined> {
  if (typeof reference !== 'object' || reference === null || 'id' in reference === 'messageId' in reference) {
    throw new TypeError(`${WHO} takes { id } or { messageId }, got ${describe(reference)}`)
  }
  refuseUnknownOptions(WHO, reference, ['id', 'messageId'])
  if ('messageId' in reference) return isName(`${WHO} messageId`, reference.messageId) ? reference : undefined
  const id = await findId(store, reference)
  return id === undefined ? undefined : { id }
}

/** An entry without a time follows the last one of its operation or message. */
function sorted(placed: Placed[], others: readonly Entries[]): Entries['entries'] {
  const lastMs = new Map(placed.map(([placeMs, { id }]) => [id, placeMs]))
  const added = new Set(placed.flatMap(([, { part, id }]) => (part === 'event' ? id : [])))
  for (const entry of others.flatMap(({ entries }) => entries)) {
    if (entry.event === 'added' && added.has(entry.id)) continue
    const placeMs = entry.atMs ?? lastMs.get(entry.id) ?? 0
    lastMs.set(entry.id, Math.max(placeMs, lastMs.get(entry.id) ?? 0))
    placed.push([placeMs, entry])
  }
  return placed.sort(([one], [other]) => one - other).map(([, entry]) => entry)
}

function gapsOf({ operations, messageIds, isCut }: LinkedRecords, first: RecordReference): string[] {
  const all = [...operations.values()]
  const root = 'id' in first ? operations.get(first.id) : undefined
  const omitted = all.reduce((sum, operation) => sum + operation.omitted, 0)
  const startedBy = root?.lineage.family?.parent ?? root?.lineage.startedBy
  const gaps = {
    'No operation is linked to this message. It came from elsewhere, its id was given by the application, its operation has expired, or an earlier release added it.':
      root === undefined,
    [`The operation ${startedBy}, which led to the first job, has expired.`]: startedBy !== undefined && !isCut,
    'The starter of the first job is not recorded. It was started outside any step or guarded transaction, by a batch of messages, or by an earlier release.':
      root?.part === 'job' && startedBy === undefined,
    'Jobs and events are not linked if they were made outside a guarded transaction, or by an earlier release. A job that a step has started is linked.':
      all.some(({ links }) => links.length === 0),
    'The other jobs of a batch are not shown, and its events are not linked.': all.some(isOfBatch),
    [`An operation leads to at most ${RELATIVES_MAX} jobs in each state, among its refunds and the jobs that it has started outside a transaction.`]:
      all.some(mayHaveMoreRelatives),
    "A consumer's own jobs and events are not linked from its message. Name such a job to see it.": messageIds.size > 0,
    [`${omitted} more jobs and events have no link: a transaction links ${LINKS_MAX} of each. Refunds, and children that need a person, are found without one.`]:
      omitted > 0,
    [`The chain goes on: a timeline follows ${STARTERS_MAX} starters, ${OPERATIONS_MAX} operations and ${MESSAGES_MAX} messages. Name one at its edge to see more.`]:
      isCut,
    [`Only the newest ${HISTORY_MAX} entries of a history are told.`]: all.some(
      ({ history, audit }) => Math.max(history.length, audit.length) > HISTORY_MAX,
    ),
  }
  return Object.keys(gaps).filter((text) => gaps[text])
}

function mayHaveMoreRelatives({ relatives }: LinkedOperation): boolean {
  const others = relatives.first.filter(({ isChild }) => !isChild)
  return others.some(({ state }) => others.filter((one) => one.state === state).length >= RELATIVES_MAX)
}
