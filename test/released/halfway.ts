/** Today's side of COMMIT/data/write-halfway.mjs: the same shop on the loaded database, with a provider that works again. */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import pg from 'pg'
import { mongodb } from '../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import { createOnce, found, type LiveKind, type LiveOnce, notApplied, rejected } from '../../src/index.ts'
import { createDatabase } from '../support/database.ts'
import { loadMongo } from '../support/frozen/mongodb.ts'
import { loadPostgres } from '../support/frozen/postgres.ts'
import { advance as advanceMongo, openDatabase, sharedMongo } from '../support/mongodb.ts'
import { advance } from '../support/tables.ts'
import { AGE_MS, again, drained, operation } from './shop.ts'

/** Enough for two looks, a repeat and a refund job, one after the other. */
const ROUNDS = 5

export interface Frozen {
  readonly commit: string
  /** The last migration of its release. */
  readonly newestFile: number
  /** Of its dumps. Default `halfway`. */
  readonly dump?: string
}

const fileOf = ({ commit }: Frozen, name: string) => resolve('test/released', commit, 'data', name)
const dumpOf = (frozen: Frozen, type: string) => fileOf(frozen, `${frozen.dump ?? 'halfway'}.${type}`)

export interface Place {
  store(): Store<unknown>
  advance(ms: number): Promise<void>
  close(): Promise<unknown>
}

/** `edit` changes the text of the frozen file before it is loaded. */
export type Load = (frozen: Frozen, edit?: (text: string) => string) => Promise<Place>

export const onPostgres: Load = async (frozen, edit = String) => {
  const database = await createDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  await loadPostgres(pool, edit(readFileSync(dumpOf(frozen, 'sql'), 'utf8')), frozen.newestFile, AGE_MS)
  await postgres(pool).migrate()
  return {
    store: () => postgres(pool) as Store<unknown>,
    advance: (ms) => advance(pool, ms),
    close: () => pool.end().then(() => database.drop()),
  }
}

export const onMongo: Load = async (frozen, edit = String) => {
  const { db, close } = await openDatabase(sharedMongo)
  const writtenAt = await loadMongo(db, edit(readFileSync(dumpOf(frozen, 'jsonl'), 'utf8')))
  await advanceMongo(db, writtenAt.getTime() + AGE_MS - Date.now())
  const store = () => mongodb(db, { answerTimeoutMs: 60_000 }) as Store<unknown>
  await store().migrate()
  return { store, advance: (ms) => advanceMongo(db, ms), close }
}

interface Effect {
  readonly job: string
  readonly step: string
  readonly key: string | null
}

interface Sent {
  readonly effects: Effect[]
  readonly webhookId: string
}

export async function sentBefore(once: LiveOnce<unknown>): Promise<Sent> {
  const outcome = await once.transaction(operation('provider'), again)
  return (outcome as { value?: unknown }).value as Sent
}

export interface Fate {
  /** The state of the job, or the value with which it has succeeded. */
  readonly end: unknown
  /** The calls that have taken effect, before and after the upgrade. */
  readonly effects: string
  /** Whether a person finds the job, or its refund job, in a list. */
  readonly isListed: boolean
}

type Kinds = Readonly<Record<string, LiveKind<unknown, unknown, unknown>>>

/** Returns a function that deploys the shop, lets an hour pass, and gives the fate of each job. */
export async function shopAt(
  frozen: Frozen,
  place: Place,
): Promise<(isUpgraded: boolean) => Promise<Record<string, Fate>>> {
  const { defineJobs } = (await import(fileOf(frozen, 'halfway-shop.mjs'))) as {
    defineJobs: (...given: unknown[]) => Kinds
  }
  const open = () => createOnce({ store: place.store(), quiet: true, purge: false })
  const reader = open()
  const effects = [...(await sentBefore(reader)).effects]
  await reader.close()
  const provider = {
    send(job: string, step: string, key: string | null = null) {
      if (key === null || !effects.some((effect) => effect.key === key)) effects.push({ job, step, key })
      return { id: `${job}.${step}` }
    },
    look: (job: string, step: string) =>
      effects.some((effect) => effect.job === job) ? found({ id: `${job}.${step}` }) : notApplied(),
    seat: () => 'seated',
  }

  return async (isUpgraded) => {
    const once = open()
    const kinds = defineJobs(once, { provider, rejected, upgrade: (options: object) => (isUpgraded ? options : {}) })
    await kinds['open-then-paid']?.signal(kinds['open-then-paid'].job('order-7'), 'paid', {
      id: 'pi_open-then-paid',
    })
    for (let round = 0; round < ROUNDS; round += 1) {
      await drained(once.worker({ kinds: Object.values(kinds) }))
      await place.advance(AGE_MS)
    }
    const { admin } = once
    const unfinished = await admin.unfinished({ states: ['processing', 'unknown', 'parked'] })
    const stuck = unfinished.filter(({ state, failures }) => state !== 'processing' || failures > 0)
    const listed = [...stuck, ...(await admin.refused()), ...(await admin.unaccounted())].map(({ kind }) => kind)
    const fates: Record<string, Fate> = {}
    for (const [name, kind] of Object.entries(kinds).filter(([name]) => !name.endsWith('.refund'))) {
      const [outcome] = await kind.outcomes([kind.job('order-7')]).then((all) => all ?? [])
      const isUnfinished = unfinished.some((job) => job.kind === name || job.kind === `${name}.refund`)
      fates[name] = {
        end: isUnfinished ? 'unfinished' : outcome?.state === 'succeeded' ? outcome.value : outcome?.state,
        effects: effects.flatMap(({ job, step }) => (job === name ? step : [])).join(' '),
        isListed: listed.includes(name) || listed.includes(`${name}.refund`),
      }
    }
    await once.close()
    return fates
  }
}
