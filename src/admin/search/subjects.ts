/**
 * Subjects: the names by which a person recognises operations. A whole page of rows needs few reads.
 *
 * @module
 */

import type { OperationRow } from '../../contracts/store/admin/finder.ts'
import type { Store } from '../../contracts/store/store.ts'
import { keyInPayload } from '../../domain/job/naming/key-in-payload.ts'
import { isOpenCall } from '../../domain/stored/call-doubt.ts'
import { awaitsCheck } from '../evidence/call-evidence.ts'
import { keyInPayloadStart } from '../payload-start.ts'
import { peek } from '../peek-operation.ts'
import { ifAllowed } from './shared-state.ts'

export interface Subject extends Pick<OperationRow, 'id' | 'scope' | 'kind'> {
  /** Absent if it is encrypted, or no longer stored. */
  readonly key?: string | undefined
  /** Of the event that the job of a webhook keeps. Absent if it is encrypted. */
  readonly eventType?: string | undefined
  /** If its result is unknown: the first call that a person can resolve. */
  readonly openCall?: string | undefined
}

/** The payload of a webhook's job is JSON text within JSON text, and begins with the event's id and type. */
const EVENT_TYPE =
  /^\{"key":"(?:[^"\\]|\\.)*","payload":"\{\\"event\\":\{\\"id\\":\\"[^"]*\\",\\"type\\":\\"([^"\\]+)\\"/

/** Leaves out the operations that have expired, and whatever the role may not read. */
export async function subjects(store: Store<unknown>, given: readonly string[]): Promise<Subject[]> {
  const ids = [...new Set(given)]
  if (ids.length === 0 || store.traits?.partitioned === true) return []
  const allowed = <Read>(read: () => Promise<Read>) => ifAllowed(new Set(), 'names', read)
  const rows = (await allowed(() => rowsOf(store, ids))) ?? []
  const starts = await allowed(async () => (await store.jobPages?.())?.payloadStarts(ids))
  const rejected = rows.flatMap(({ id, state }) => (state === 'rejected' ? id : []))
  const left = rejected.length === 0 ? [] : await allowed(() => store.jobs.left.operations(rejected))
  const found: Subject[] = []
  for (const { id, scope, kind, state } of rows) {
    const start = starts?.get(id) ?? ''
    const refused = () => (state === 'rejected' ? allowed(() => store.jobs.refused.find(id)) : undefined)
    const kept = left?.find((one) => one.id === id) ?? (await refused())
    const steps = state === 'unknown' ? await allowed(() => store.jobs.steps(id)) : []
    found.push({
      id,
      scope,
      kind: kind ?? kept?.kind ?? undefined,
      key: keyInPayloadStart(start) ?? keyInPayload(kept?.payload ?? null) ?? undefined,
      eventType: kind?.startsWith('webhook.') === true ? EVENT_TYPE.exec(start)?.[1] : undefined,
      openCall: steps?.find((step) => isOpenCall(step) && !awaitsCheck(step))?.name,
    })
  }
  return found
}

async function rowsOf(store: Store<unknown>, ids: readonly string[]): Promise<readonly OperationRow[]> {
  const finder = await store.finder?.()
  if (finder !== undefined) return await finder.operations(ids)
  const rows: OperationRow[] = []
  for (const id of ids) {
    const job = await store.jobs.find(id)
    const record = job ?? (await peek(store, id))
    if (record !== undefined) rows.push({ id, scope: record.scope, state: record.state, kind: job?.kind ?? undefined })
  }
  return rows
}
