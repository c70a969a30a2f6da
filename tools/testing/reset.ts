/**
 * Reset: deletes the package's data between two tests, also while the parts of a `once` run.
 *
 * @module
 */

import type { Wiper } from '../../src/contracts/store/admin/test-data-wiper.ts'
import { isIdle } from '../../src/domain/job/owner/graceful-shutdown.ts'
import { notePassed } from '../../src/domain/job/step/passed-time.ts'
import { subscriptionsId } from '../../src/domain/listener/subscriptions.ts'
import { type Engine, engineOf } from '../../src/domain/operation/engine.ts'
import { isUnderTest } from '../../src/shared/background-checks-allowed.ts'
import { after } from '../../src/shared/fake-timer-safe-waits.ts'
import { pause } from '../../src/shared/waiting.ts'

/** A process writes its row once a minute, unless it runs under a test. */
const IN_USE_MS = 300_000
const IDLE_MS = 10_000
const POLL_MS = 10

/**
 * Deletes the keys, jobs, messages, checkpoints, ledger and audit of a test's database. Your own tables stay. Workers, listeners,
 * consumers and relays of this `once` first finish the work that is due, and keep running.
 *
 * @throws {TypeError} The process is not a test, the store cannot be reset (Cosmos DB), or the database is not one for tests:
 *   its `environment` does not start with `test`, or an application has used it in the last five minutes.
 * @throws {Error} Work was still running after ten seconds.
 * @example
 * await resetData(once)
 */
export async function resetData(once: object): Promise<void> {
  const engine = engineOf('resetData', once)
  const { store, registry } = engine
  if (!isUnderTest() || process.env['NODE_ENV'] === 'production') {
    throw new TypeError('resetData deletes all keys, jobs and messages, so it only runs in tests: set NODE_ENV=test')
  }
  const wiper = await store.wiper?.()
  if (wiper === undefined) {
    throw new TypeError(
      `resetData cannot empty the store "${store.name}"; give each test its own database or container`,
    )
  }
  await refuseUnlessForTests('resetData', engine, await wiper.environment?.())

  // The second pass removes the writes of a handler that started between the first wait and its wipe.
  for (let passes = registry.parts.length > 0 ? 2 : 1; passes > 0; passes -= 1) {
    await idle('resetData', engine)
    await wipe(engine, wiper)
  }
  notePassed(engine, [], 0)
}

async function wipe({ store, registry, repeats }: Engine<unknown>, wiper: Wiper): Promise<void> {
  const parts = registry.parts.filter((part) => part.state() !== 'stopping')
  // A relay remembers the ordering keys that it has stopped, for as long as it owns a lane.
  const relays = parts.flatMap(({ kind, part }) => (kind === 'relay' ? part : part?.relay) ?? [])
  await Promise.all(relays.map((relay) => relay.stop()))
  try {
    await repeats.flush()
    // Listeners only subscribe at their start. Those of another `once` own a lane.
    const isListening =
      parts.some(({ kind }) => kind === 'listeners') ||
      (await store.outbox.lanes()).some(({ leaseLeftMs }) => leaseLeftMs > 0)
    await wiper.wipe(isListening ? [subscriptionsId()] : [])
  } finally {
    await Promise.all(relays.map((relay) => relay.start()))
  }
}

export async function refuseUnlessForTests(
  caller: string,
  { store }: Engine<unknown>,
  environment: string | undefined,
): Promise<void> {
  if (environment !== undefined && !environment.startsWith('test')) {
    throw new TypeError(`${caller} refuses this database, because its environment is "${environment}" and not "test"`)
  }
  const rows = (await (await store.processes?.())?.read(IN_USE_MS, 100_000)) ?? []
  // The relays and schedules of a test leave rows too, which have `names`.
  if (rows.some(({ sample }) => !('names' in JSON.parse(sample)))) {
    throw new TypeError(
      `${caller} refuses this database, because a process outside tests used it in the last 5 minutes`,
    )
  }
}

export async function idle(caller: string, engine: Engine<unknown>): Promise<void> {
  const late = new AbortController()
  const { signal } = late
  const cancel = after(IDLE_MS, () => late.abort(new Error(`${caller}: work was still running after ${IDLE_MS} ms`)))
  try {
    for (const one of engine.registry.parts) if (one.state() === 'running') await one.part?.drain?.(signal)
    while (!isIdle(engine)) {
      signal.throwIfAborted()
      await pause(POLL_MS)
    }
  } finally {
    cancel()
  }
}
