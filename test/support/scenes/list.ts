/** A store of its own for each test of `list`, and the command line on its database. */
import pg from 'pg'
import type { TestContext } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { migratedDatabase } from '../database.ts'

export interface Scene {
  readonly store: Store<unknown>
  readonly once: LiveOnce<unknown>
  /** Commits events, each given as `TOPIC` or `TOPIC ORDERING_KEY`. */
  readonly add: (...events: string[]) => Promise<unknown>
  /** A sorted line for each standstill: state, count, name and key. */
  readonly seen: (stillMs?: number) => Promise<string[]>
}

interface PostgresScene extends Scene {
  readonly pool: pg.Pool
  readonly cli: (...words: string[]) => Promise<{ code: number; out: string }>
}

export function sceneOn(store: Store<unknown>): Scene {
  const once = createOnce({ store, quiet: true })
  return {
    store,
    once,
    add: (...events) =>
      once.transaction({ scope: 'add', key: crypto.randomUUID(), payload: null }, async ({ outbox }) => {
        for (const [topic = '', orderingKey] of events.map((event) => event.split(' '))) {
          await outbox.add({ topic, orderingKey, payload: 'private' })
        }
      }),
    async seen(stillMs = 0) {
      const { standstills, unread } = await once.admin.standstills({ stillMs })
      const lines = standstills.map(
        ({ state, count, name = '-', first }) => `${state} ${count} ${name} ${first.key ?? '-'}`,
      )
      return [...lines.sort(), ...unread.map(({ cause }) => cause)]
    },
  }
}

export const inMemory = async (): Promise<Scene> => sceneOn(memory())

export async function onPostgres({ onTestFinished }: TestContext): Promise<PostgresScene> {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return { ...sceneOn(postgres(pool) as Store<unknown>), pool, cli: cliOn(database.url) }
}

/** Runs the command in this process. */
export function cliOn(url: string): PostgresScene['cli'] {
  return async (...words) => {
    const lines: string[] = []
    const print = (text: string) => lines.push(text)
    const io = { out: print, err: print, env: { DATABASE_URL: url }, cwd: process.cwd() }
    const code = await run(words, '0.0.0', { ...io, signal: new AbortController().signal })
    return { code, out: lines.join('\n') }
  }
}

export const UNTIL = { timeout: 60_000, interval: 20 }

/** A promise that stays open until the test ends. Call it after registering the stop of the part that waits for it. */
export function hanging({ onTestFinished }: TestContext): Promise<void> {
  return new Promise((end) => onTestFinished(() => end()))
}
