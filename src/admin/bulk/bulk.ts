/**
 * The flow of `once.admin.bulk`.
 *
 * Nothing records a run. A discarded or cancelled row no longer matches. A redriven one may fail again and return, so the reason
 * identifies the act: a row is redriven once for each reason, which the store checks again while it holds the row.
 *
 * @module
 */

import type { BulkStore } from '../../contracts/store/admin/bulk.ts'
import type { Act } from '../../contracts/store/admin-act.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { refuseUnknownOptions, shown } from '../../shared/options.ts'
import { unsupportedByStore } from '../../shared/unsupported-by-store.ts'
import { asAct } from '../act-event.ts'
import { checkAct, flagOf } from '../actor-and-reason.ts'
import { countPlaces } from '../failure-source-lines.ts'
import { hasCompensatedFailure } from '../operation-advice.ts'
import { cancel } from '../repair/cancel.ts'
import { MadePayouts } from '../repair/made-payouts.ts'
import { PaidReferences } from '../repair/paid-references.ts'
import { discardMessages, sendBack } from '../repair/quarantine.ts'
import { redrive } from '../repair/redrive.ts'
import { rerunOfMany } from '../repair/rerun.ts'
import { BATCH_LIMIT_OPTIONS, batchLimitsOf, type PacedReport, type PaceOptions, runInBatches } from './batch-loop.ts'
import { type BulkAct, type BulkFilter, causeOf, REFUSED_CAUSES, selectionOf, WHERE } from './filter.ts'
import { bulkNotice } from './progress-text.ts'
import { type BulkItem, itemOf, parkedPages, type Row, readRows } from './rows.ts'

export type { BulkItem }

export interface BulkOptions extends Act, PaceOptions {
  /** For a redrive of operations or from the quarantine of the inbox, as in `redrive` and `redriveMessages`. Default false. */
  readonly override?: boolean | undefined
  /** For a discard, as in `discardMessages`. Default false. */
  readonly final?: boolean | undefined
  /** For a cancel, as in `cancel`. Default true. */
  readonly resend?: boolean | undefined
  /** For a redrive of operations, as in `redrive`. Default false. */
  readonly acceptChanged?: boolean | undefined
}

/** `refused` counts the answers of the single acts, and `changed` for a row that another process has changed meanwhile. */
export interface BulkReport extends PacedReport<BulkItem> {
  /** The rows that match, but were redriven with this reason before. `total` does not include them. */
  readonly redrivenBefore: number
  /** The operations whose redrive would charge a paid reference. `total` includes them only with `override`. */
  readonly paid?: number | undefined
  /** The time of the newest row of `total`, or 0. After a dry run, a later `toMs` keeps newer rows out of the act. */
  readonly newestMs?: number | undefined
  /** The rows of `total` by the file and line of their last error. Absent if none has one. */
  readonly places?: Readonly<Record<string, number>> | undefined
  /** A few lines for a person. The wording may improve. */
  readonly message: string
}

const PAGE_ROWS = 500
const DONE = ['redriven', 'discarded', 'cancelled', 'cancelling']
const CHANGED = ['notFound', 'decided', 'alreadyDue']

export async function bulk<Tx>(
  engine: Engine<Tx>,
  sleepers: { notify(): void },
  act: BulkAct,
  filter: BulkFilter,
  options: BulkOptions,
): Promise<BulkReport> {
  if (!['redrive', 'discard', 'cancel'].includes(act))
    throw new TypeError(`${WHERE} takes redrive | discard | cancel, got ${shown(act)}`)
  checkAct(options)
  const { shelves, isWaiting, takes } = selectionOf(act, filter, options.reason)
  const flag = act === 'discard' ? ['final'] : shelves[0] === 'inboxQuarantine' ? ['override'] : []
  if (act === 'cancel') flag.push('resend')
  if (act === 'redrive' && filter.of === 'operations') flag.push('acceptChanged', 'override')
  refuseUnknownOptions(`${WHERE} ${act}`, options, ['actor', 'reason', ...BATCH_LIMIT_OPTIONS, ...flag])
  for (const name of ['final', 'override', 'resend', 'acceptChanged'] as const)
    flagOf(`${WHERE} ${name}`, options[name])
  const limits = batchLimitsOf(WHERE, options)
  const { store } = engine
  const part = await store.bulk?.()
  const isRefused = act === 'redrive' && filter.of === 'operations' && REFUSED_CAUSES.includes(filter.cause ?? '')
  if (part === undefined && !isRefused && shelves.some((shelf) => shelf !== 'inboxQuarantine')) {
    throw unsupportedByStore(
      new TypeError(
        `${WHERE}: the store "${store.name}" has no \`bulk\`, so a filter works only on the quarantine of the inbox. Name the others by their ids`,
      ),
    )
  }

  let passes = 0
  let redrivenBefore = 0
  let sawRefused = false
  let hasCompensated = false
  let places: Record<string, number> | undefined
  const payouts = act === 'cancel' && limits.dryRun ? new MadePayouts(engine) : undefined
  let paid: PaidReferences | undefined
  // The newest row that was counted. Rows that arrive later are left alone, so the act ends.
  let newestMs = 0
  async function* pages(): AsyncIterable<readonly Row[]> {
    passes += 1
    const references = act === 'redrive' && filter.of === 'operations' ? new PaidReferences(engine) : undefined
    paid ??= references
    for (const shelf of shelves) {
      for (let after: string | undefined, isFull = true; isFull;) {
        const page = { after, limit: PAGE_ROWS, reason: options.reason }
        const rows = await readRows(engine, part ?? parkedPages(engine), filter, shelf, page)
        after = rows.at(-1)?.position
        isFull = rows.length === PAGE_ROWS
        const matching = rows.filter((row) => takes(shelf, row))
        const fresh = matching.filter((row) => act !== 'redrive' || !row.wasRedriven)
        const charging = await references?.among(fresh.map(({ id }) => id))
        const open = fresh.filter(({ id }) => options.override === true || charging?.has(id) !== true)
        if (passes === 1) {
          sawRefused ||= rows.some((row) => causeOf(shelf, row) === 'refused-call')
          hasCompensated ||= open.some(({ lastError }) => hasCompensatedFailure({ reason: lastError }))
          await payouts?.add(open.map(({ id }) => id))
          places = countPlaces(open, places)
          redrivenBefore += matching.length - fresh.length
          newestMs = Math.max(newestMs, ...open.map((row) => row.sinceMs))
        }
        // Without `bulk`, the time of a parked row is computed from its age, and varies between the passes.
        yield open.filter((row) => row.sinceMs <= newestMs || (part === undefined && shelf === 'parked'))
      }
    }
  }

  const name = filter.of === 'operations' ? act : `${act}Messages`
  const report = await runInBatches(limits, {
    pages,
    done: DONE,
    async act(batch) {
      const perform = () => actOn(engine, part as BulkStore, act, batch, options)
      const answers = await asAct(engine.reporter.events, name, [], perform)
      sleepers.notify()
      return answers.map((answer) => (CHANGED.includes(answer) ? 'changed' : answer))
    },
  })
  const counts = { ...report, sample: report.sample.map(itemOf), redrivenBefore }
  const canUndo = store.repairs !== undefined && options.final !== true && !isRefused
  const message = bulkNotice(counts, {
    act,
    of: filter.of,
    cause: filter.cause,
    isWaiting,
    isRefused,
    sawRefused,
    hasCompensated,
    payouts: payouts?.lines,
    paid,
    override: options.override,
    canUndo,
    resend: options.resend,
    acceptChanged: options.acceptChanged,
    dryRun: limits.dryRun,
  })
  return { ...counts, newestMs, ...(paid?.count && { paid: paid.count }), ...(places && { places }), message }
}

/** The rows of a batch are from one shelf. The answers are in any order. */
async function actOn<Tx>(
  engine: Engine<Tx>,
  part: BulkStore,
  act: BulkAct,
  rows: readonly Row[],
  { actor, reason, final, override = false, resend, acceptChanged }: BulkOptions,
): Promise<readonly string[]> {
  const by = { actor, reason }
  const { shelf } = rows[0] as Row
  const ids = rows.map(({ id }) => id)
  const padded = (answers: readonly string[]) => ids.map((_, index) => answers[index] ?? 'held')
  if (!shelf.includes('box')) {
    const answers: string[] = []
    for (const row of rows)
      answers.push(await actOnOperation(engine, act, row, by, { resend, acceptChanged, override }))
    return answers
  }
  const box = shelf.startsWith('inbox') ? 'inbox' : 'outbox'
  if (act === 'discard') {
    const entries = shelf.endsWith('Quarantine') ? ids : await part.setAside(box, ids, by)
    if (entries === 'busy') return ids.map(() => entries)
    const reference = box === 'inbox' ? { inbox: entries, final } : { outbox: entries, final }
    return padded((await discardMessages(engine, reference, by)).map(({ answer }) => answer))
  }
  if (shelf === 'inboxWaiting') {
    const due = await part.redriveWaiting(ids, by)
    return ids.map((id) => (due === 'busy' ? due : due.includes(id) ? 'redriven' : 'changed'))
  }
  return (await sendBack(engine.store, box, ids, override, { ...by, oncePerReason: true })).map(({ answer }) => answer)
}

async function actOnOperation<Tx>(
  engine: Engine<Tx>,
  act: BulkAct,
  { id, shelf, version }: Row,
  by: Act,
  { resend, acceptChanged, override }: Pick<BulkOptions, 'resend' | 'acceptChanged' | 'override'>,
): Promise<string> {
  // A paced act may reach a row long after its page was read.
  if (shelf === 'refused' && !override && (await new PaidReferences(engine).among([id])).size > 0) return 'paid'
  if (shelf === 'refused') return await rerunOfMany(engine.store, id, { ...by, override })
  if (act === 'redrive') {
    const answer = await redrive(engine, { id }, { ...by, acceptChanged, override, ifVersion: version })
    return answer === 'needsOverride' ? 'paid' : answer
  }
  // A job that is being retried changes all the time, and is still meant.
  const answer = await cancel(
    engine,
    { id },
    { ...by, resend, ifVersion: shelf === 'processing' ? undefined : version },
  )
  if (answer === 'decided' && (await engine.store.jobs.find(id)) !== undefined) return 'final'
  // For a cancel, this answer is no refusal.
  return answer === 'needsRetry' ? 'cancelling' : answer
}
