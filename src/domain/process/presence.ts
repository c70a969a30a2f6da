/**
 * Presence: the names that a living relay, or the schedules of a process, stand for. Its row is dated at the time when it lapses.
 *
 * @module
 */

import type { Store } from '../../contracts/store/store.ts'
import { randomUUID } from '../../shared/crypto.ts'
import { untraced } from '../../shared/detach-async-context.ts'
import { isOnceError } from '../../shared/errors.ts'
import { backgroundPause } from '../../shared/fake-timer-safe-waits.ts'
import { bounded } from '../../shared/waiting.ts'
import { KEEP_MS } from './read.ts'

/** Sets the names of `holder`. Never rejects. Without names it does not wait long for a silent database, because it is part of a stop. */
export type Announce = (holder: object, names: readonly string[]) => Promise<void>
export type Present = { readonly id: string; readonly atMs: number; readonly names: readonly string[] }

export const WAITING = 'waits '
const WAIT_MS = 1_000
const rowsOf = async (store: Store<unknown>) => (await store.processes?.()) ?? store.outbox.presence

export function presence(store: Store<unknown>, format: 'relay' | 'schedules', lifeMs: number): Announce {
  const held = new Map<object, readonly string[]>()
  let [id, last, isQueued] = [randomUUID(), Promise.resolve(), false]
  const write = async () => {
    isQueued = false
    const [own, names] = [id, [...held.values()].flat()]
    // Otherwise a return would look like a renewal.
    if (names.length === 0) id = randomUUID()
    await (await rowsOf(store))?.write(own, JSON.stringify({ format, names }), KEEP_MS, names.length > 0 ? lifeMs : 0)
  }
  const queue = () => {
    isQueued = true
    const own = (last = last.then(() => untraced(write)).catch(() => {}))
    void backgroundPause(lifeMs / 3).then(() => last === own && held.size > 0 && queue())
  }
  return async (holder, names) => {
    if (String(held.get(holder) ?? []) === String(names)) return
    if (names.length > 0) held.set(holder, names)
    else held.delete(holder)
    // Thousands of schedules may start at once, so they share a write.
    if (!isQueued) queue()
    await (names.length > 0 ? last : bounded(last, WAIT_MS))
  }
}

/** Empty if this role may not read the rows: a missing right must stop no work. */
export async function living(store: Store<unknown>, format: 'relay' | 'schedules'): Promise<Present[]> {
  const rows = await (await rowsOf(store))?.read(0, 100_000).catch((error: unknown) => {
    if (!isOnceError(error, 'SCHEMA_MISSING')) throw error
  })
  return (rows ?? []).map((row) => ({ ...row, ...JSON.parse(row.sample) })).filter((row) => row.format === format)
}

export async function waitingSchedules(store: Store<unknown>): Promise<string[]> {
  const all = new Set((await living(store, 'schedules')).flatMap(({ names }) => names))
  return [...all].filter((name) => name.startsWith(WAITING)).map((name) => name.slice(WAITING.length))
}
