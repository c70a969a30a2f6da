/**
 * Accounted rows: reads the rows of statements that people have accounted for (../comparison/row-memo.ts).
 *
 * The audit says which memos count, so an undo takes them back even if an earlier release has made it.
 *
 * @module
 */

import type { AuditQuestion } from '../../contracts/store/admin/inspector.ts'
import type { StepRecord } from '../../contracts/store/job/job-store.ts'
import type { Store } from '../../contracts/store/store.ts'
import { isRowMemo, rowMemoName, rowName } from '../../domain/stored/row-memo-name.ts'
import { INSTANT_MAX_MS } from '../period.ts'
import type { CallSearch } from './calls.ts'
import { ifAllowed } from './shared-state.ts'

export interface Accounted {
  /** How many rows a person has accepted for the call, its own included. */
  readonly count: number
  /** So many of them are accepted by their place alone, because their act has named no id. */
  readonly byPlace: number
  /** Oldest first. One may be the call's own row, such as after a difference of amounts. */
  readonly rows: readonly { id?: string; amount?: string; currency?: string }[]
}

const ACTS_MAX = 1_000

/** @param steps - Of the operation `id`. */
export async function accountedRowsOf(
  store: Store<unknown>,
  search: CallSearch,
  id: string,
  steps: readonly StepRecord[],
): Promise<(call: { effect: string; atMs: number }) => Accounted> {
  const acts = await accountings(store, search, { subject: id })
  return ({ effect, atMs }) => {
    // The audit outlives an earlier use of the same key.
    const own = acts.filter((act) => act.subject === `${id}/${effect}` && act.atMs >= Math.floor(atMs))
    const undo = own.findIndex(({ rows }) => rows === null)
    const valid = undo === -1 ? own : own.slice(0, undo)
    const rows = new Map<string, Accounted['rows'][number]>()
    let [count, byPlace] = [0, 0]
    for (const act of valid.toReversed()) {
      const name = rowMemoName(effect, act.rows ?? 0, act.row ?? -1)
      const stored = steps.find((step) => step.name === name)?.result
      const text = stored && search.opened('result', { operation: id, effect: name, text: stored })?.text
      const row = text ? (JSON.parse(text) as Accounted['rows'][number]) : undefined
      // Another statement may list the same row in another place.
      if (row !== undefined) rows.set(row.id === undefined ? name : rowName(row), row)
      if (row?.id === undefined) count = byPlace = act.rows ?? 0
      else count = Math.max(count, act.rows ?? 0)
    }
    return { count, byPlace, rows: [...rows.values()] }
  }
}

/** Undefined unless an act has named a row of the call by its id. */
export async function namedRowsOf(
  store: Store<unknown>,
  search: CallSearch,
  { operation, effect, atMs = 0 }: { readonly operation: string; readonly effect: string; readonly atMs?: number },
): Promise<Accounted | undefined> {
  const read = () => store.jobs.steps(operation, { mayBeStale: true, mayLeaveOut: true })
  const steps = (await ifAllowed(search.unsearched, 'the results of calls', read)) ?? []
  if (!steps.some(isRowMemo)) return undefined
  const accounted = (await accountedRowsOf(store, search, operation, steps))({ effect, atMs })
  return accounted.rows.some(({ id }) => id !== undefined) ? accounted : undefined
}

/** The ids of the operations. It reads the whole audit, because no index has these hashes. */
export async function operationsWithAccountedRow(
  store: Store<unknown>,
  search: CallSearch,
  providerId: string,
): Promise<string[]> {
  const wanted = providerId.trim()
  const acts = await accountings(store, search, { detail: `"row":(${search.hashesOf(wanted).join('|')})[,}]` })
  const found = new Set<string>()
  for (const subject of new Set(acts.map((act) => act.subject))) {
    const [id = ''] = subject.split('/')
    // Two ids may have one hash, and the row may be erased or taken back.
    const named = await namedRowsOf(store, search, { operation: id, effect: subject.slice(id.length + 1) })
    if (named?.rows.some((row) => row.id === wanted)) found.add(id)
  }
  return [...found]
}

/** Newest first, with their undos. */
async function accountings(
  store: Store<unknown>,
  { unsearched }: CallSearch,
  { subject, detail }: Partial<Pick<AuditQuestion, 'subject' | 'detail'>>,
) {
  const always = { fromMs: 0, toMs: INSTANT_MAX_MS, actor: undefined, after: undefined, limit: ACTS_MAX }
  const question = { ...always, act: 'effect.accountRows', subject, detail }
  const read = async () => await (await store.inspector?.())?.auditLog?.(question)
  const entries = (await ifAllowed(unsearched, 'accepted differences', read)) ?? []
  return entries.map((entry) => {
    const { rows = null, row } = JSON.parse(entry.detail ?? '{}') as { rows?: number | null; row?: number }
    return { subject: entry.subject, atMs: entry.atMs, rows, row }
  })
}
