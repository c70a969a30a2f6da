/**
 * List matching items: `once.admin.matching`. A store filters little, so a page ends after a number of rows, however few of them match.
 *
 * @module
 */

import { NO_ACT } from '../../contracts/store/admin/bulk.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { hash } from '../../shared/crypto.ts'
import { integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import { type BulkFilter, type Shelf, selectionOf } from './filter.ts'
import { type BulkItem, itemOf, listedPages, type Row, readRows } from './rows.ts'

export interface MatchingOptions {
  /** `after` of the page before. */
  readonly after?: string | undefined
  /** Most items. Default 100; 1 to 10_000. */
  readonly limit?: number | undefined
}

export interface MatchingPage {
  readonly items: readonly BulkItem[]
  /** Set if more rows may match, also after a short or empty page. */
  readonly after?: string | undefined
  /** Of a first page of the inbox that has `after` and no `consumer`: the consumers with rows there, up to about 100. */
  readonly consumers?: readonly string[] | undefined
  /** Of a first page of waiting jobs that has `after` and no `kind`: the kinds with due jobs. */
  readonly kinds?: readonly string[] | undefined
  /** The store cannot list these rows. */
  readonly isAbsent?: true
}

const WHERE = 'once.admin.matching'
/** Read in addition if the first rows do not fill the page. */
const FURTHER_ROWS = 2_000
const CONSUMERS_MAX = 100
const CHECK_CHARS = 8

export async function matching<Tx>(
  engine: Engine<Tx>,
  filter: BulkFilter,
  options: MatchingOptions = {},
): Promise<MatchingPage> {
  const { shelves, takes } = selectionOf('list', filter, NO_ACT)
  const shelf = shelves[0] as Shelf
  refuseUnknownOptions(WHERE, options, ['after', 'limit'])
  const limit = integerOption(`${WHERE} limit`, options.limit, { min: 1, max: 10_000, default: 100 })
  let after = options.after === undefined ? undefined : positionOf(shelf, options.after)
  const part = await engine.store.bulk?.()
  if (part === undefined && shelf === 'outboxParked') return { items: [], isAbsent: true }
  const jobs = shelf === 'processing' && { kind: filter.kind, isFailed: filter.cause === 'job-fails' }
  const found: Row[] = []
  for (const size of [limit + 1, FURTHER_ROWS]) {
    const page = { after, limit: size, reason: NO_ACT, consumer: filter.consumer, ...jobs }
    const rows = await readRows(engine, part ?? listedPages(engine), filter, shelf, page)
    found.push(...rows.filter((row) => takes(shelf, row)))
    after = rows[size - 1]?.position
    if (after === undefined || found.length > limit) break
  }
  const end = found.length > limit ? found[limit - 1]?.position : after
  const shown = found.slice(0, limit).map(itemOf)
  const items = shelf === 'outboxQuarantine' ? await withWaitingBehind(engine, shown) : shown
  if (end === undefined) return { items }
  if (jobs && filter.kind === undefined && options.after === undefined) {
    const kinds = new Set((await engine.store.jobs.overdue()).map(({ kind }) => kind))
    return { items, after: afterOf(shelf, end), kinds: [...kinds] }
  }
  const isFirstOfAll = filter.of === 'inbox' && filter.consumer === undefined && options.after === undefined
  return { items, after: afterOf(shelf, end), ...(isFirstOfAll && { consumers: await consumersOn(engine, shelf) }) }
}

async function withWaitingBehind<Tx>({ store }: Engine<Tx>, items: readonly BulkItem[]): Promise<BulkItem[]> {
  const ids = items.map(({ id }) => id)
  const views = ids.length === 0 ? [] : await store.outbox.quarantined(ids.length, ids)
  const counts = new Map(views.map(({ id, waitingBehind }) => [id, waitingBehind]))
  return items.map((item) => ({ ...item, waitingBehind: counts.get(item.id) }))
}

async function consumersOn<Tx>({ store }: Engine<Tx>, shelf: Shelf): Promise<string[] | undefined> {
  const finder = await store.finder?.()
  const found = await finder?.recipients(shelf === 'inboxWaiting' ? 'waiting' : 'quarantined', CONSUMERS_MAX)
  return found && [...new Set(found.values.map(({ consumer }) => consumer))]
}

/** Stores trust a position. The check value reveals one that was cut off in a link, or belongs to another shelf. */
function afterOf(shelf: Shelf, position: string): string {
  return hash('sha256', `${shelf} ${position}`, 'hex').slice(0, CHECK_CHARS) + position
}

function positionOf(shelf: Shelf, after: string): string {
  const position = String(after).slice(CHECK_CHARS)
  if (afterOf(shelf, position) !== after)
    throw new TypeError(`${WHERE} after takes the member after of the page before`)
  return position
}
