/**
 * The rows of stored schedules: their payloads, their pages, and the transactions that change them.
 *
 * @module
 */

import type {
  ScheduleMove,
  SchedulePage,
  ScheduleRow,
  ScheduleSelection,
  ScheduleStore,
} from '../../../contracts/store/schedule-rows.ts'
import type { Store } from '../../../contracts/store/store.ts'
import { keyNameOf } from '../../../encryption/text.ts'
import { randomUUID } from '../../../shared/crypto.ts'
import { detached } from '../../../shared/detach-async-context.ts'
import { integerOption } from '../../../shared/options.ts'
import { HOUR_MS } from '../../../shared/time-units.ts'
import { unsupportedByStore } from '../../../shared/unsupported-by-store.ts'
import { decryptedPayload, encryptedPayload } from '../../job/encryption/encrypted.ts'
import type { DefinedKind } from '../../job/kind.ts'
import type { ListedSchedule, SchedulePaging, SchedulesPage } from '../../job/kind-schedules.ts'
import type { Engine } from '../../operation/engine.ts'
import { type ScopeInput, scopeParts } from '../../operation/identity.ts'
import { runTransaction } from '../../operation/retry-loop.ts'
import { PROGRESS_SCOPE } from '../../progress/stream-identity.ts'
import { listedIn } from '../listed-ticks.ts'
import { isFinished, nextTick, storedPositionOf } from './stored-position.ts'

type Kind = Pick<DefinedKind<unknown>, 'name' | 'settings'>

const PAGE_ROWS = 1_000
const AFTER = /^([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})\.([\w-]+)$/

export async function schedulesIn<Tx>(store: Pick<Store<Tx>, 'schedules'>): Promise<ScheduleStore<Tx>> {
  if (store.schedules === undefined) throw unsupportedByStore(new TypeError('this store keeps no schedules'))
  return await store.schedules()
}

/** The id takes the place of the scope, so that the text opens neither in a job nor in another schedule. */
export function sealed({ name, settings: { encryption } }: Kind, id: string, text: string): string {
  return encryption === undefined ? text : encryptedPayload(text, name, id, encryption)
}

/** @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
export function opened({ settings }: Kind, { id, kind, payload }: ScheduleRow): string {
  return decryptedPayload({ payload, kind, scope: id }, settings.encryption) ?? ''
}

/** A schedule outlives every retention, so its payload has to follow a rotation of the keys. */
export function hasFormerKey({ settings: { encryption } }: Kind, { payload }: ScheduleRow): boolean {
  return encryption !== undefined && keyNameOf(payload) !== `key "${encryption.ring.current}"`
}

/** A guarded transaction, whatever the caller runs in. Its record only settles a lost response to the commit. */
export async function inOwnTransaction<Tx, T>(engine: Engine<Tx>, work: (tx: Tx) => Promise<T>): Promise<T> {
  const operation = { scope: [PROGRESS_SCOPE, 'schedules'], key: randomUUID(), payload: null }
  const options = { retentionMs: HOUR_MS, horizonMs: 0 }
  let result: T | undefined
  const run = async ({ tx }: { readonly tx: Tx }) => {
    result = await work(tx)
    return null
  }
  await detached(() => runTransaction({ ...engine, secrets: engine.givenSecrets }, operation, run, options, true))
  return result as T
}

/** As `moveIn`, but it removes an ended schedule that has no tick left. */
export async function moveOrRemove<Tx>(
  store: ScheduleStore<Tx>,
  tx: Tx,
  moves: readonly ScheduleMove[],
): Promise<readonly string[]> {
  const moved = await store.moveIn(tx, moves)
  const finished = moves.filter((move) => isFinished(storedPositionOf(move)) && moved.includes(move.id))
  if (finished.length > 0)
    await store.removeIn(
      tx,
      finished.map(({ id }) => id),
    )
  return moved
}

/** Without payloads. It yields nothing on a store without schedules. */
export async function* pagesOf<Tx>(
  store: Pick<Store<Tx>, 'schedules'>,
  selection: ScheduleSelection,
): AsyncIterable<readonly ScheduleRow[]> {
  const schedules = await store.schedules?.()
  let after: ScheduleRow | undefined
  do {
    const rows = (await schedules?.page({ ...selection, after, limit: PAGE_ROWS })) ?? []
    if (rows.length > 0) yield rows
    after = rows[PAGE_ROWS - 1]
  } while (after !== undefined)
}

/** The closing quote keeps `acme` apart from `acme-2`. */
export function scopeStartOf(scope: ScopeInput): string {
  return JSON.stringify(scopeParts(scope)).slice(0, -1)
}

/** Reads a page for the application or an operator. */
export async function listPage<Listed>(
  where: string,
  paging: SchedulePaging,
  read: (page: SchedulePage) => Promise<readonly ScheduleRow[]>,
  listed: (row: ScheduleRow) => Listed,
): Promise<SchedulesPage<Listed>> {
  const limit = integerOption(`${where} limit`, paging.limit, { min: 1, max: PAGE_ROWS, default: 100 })
  const [, id, scope = ''] = AFTER.exec(paging.after ?? '') ?? []
  if (paging.after !== undefined && id === undefined) throw new TypeError(`${where} after takes that of a page`)
  const after = id === undefined ? undefined : { id, scope: Buffer.from(scope, 'base64url').toString() }
  const rows = await read({ after, limit: limit + 1 })
  const last = rows.length > limit ? rows[limit - 1] : undefined
  const schedules = rows.slice(0, limit).map(listed)
  return { schedules, ...(last && { after: `${last.id}.${Buffer.from(last.scope).toString('base64url')}` }) }
}

export function listedOf(row: ScheduleRow): ListedSchedule {
  const position = storedPositionOf(row)
  const { times, catchUp, overlap, catchUpMaxMs, failure, isEnded, version = 1 } = position
  const set = Object.entries({ ...times, catchUp, overlap, catchUpMaxMs, failure, isEnded })
  return {
    id: row.id,
    kind: row.kind,
    scope: JSON.parse(row.scope) as string[],
    key: row.key,
    version,
    ...Object.fromEntries(set.filter(([, value]) => value !== undefined)),
    nextAtMs: nextTick(position)?.at.getTime() ?? null,
    missed: listedIn(position).reduce((sum, { count }) => sum + count, 0),
  }
}
