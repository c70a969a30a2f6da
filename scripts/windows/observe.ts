/**
 * Observe: reads the database after each step of a process, and kills the process at one of the steps.
 *
 * The rows are compared because the text of a statement can mislead: a select may call a function that writes, and an
 * update may match nothing. Publishes, acknowledgements and calls are judged by their answers.
 */
import { createHash } from 'node:crypto'
import type { DrillPlace } from '../../tools/drill/file/format.ts'
import { type FaultContext, inject } from '../../tools/drill/run/faults.ts'
import type { Actor } from '../../tools/drill/run/run.ts'
import type { Moment, Snapshot } from './moment.ts'
import { type Death, Trigger } from './states.ts'
import { Turns } from './turns.ts'

const TABLES = `
  select format('%I.%I', schemaname, tablename) as name from pg_catalog.pg_tables
  where schemaname not in ('pg_catalog', 'information_schema') order by 1`

export interface Observation {
  readonly moments: readonly Moment[]
  /** Whether the process was killed at its death. */
  readonly died: boolean
}

/** Records the steps of `actor` with their changes, and kills it at `death`. */
export function observe(actor: Actor, context: FaultContext, death?: Death): Observation {
  const { place } = context.run.sandbox
  const moments: Moment[] = []
  const trigger = death && new Trigger(death)
  const turns = new Turns()
  let died = false
  let before: ReadonlyMap<string, string> | undefined
  const beginning = digests(place).then((now) => {
    before = now
  })
  let queue: Promise<unknown> = beginning
  const read = async (): Promise<Snapshot | undefined> => {
    const now = await digests(place)
    const changed = [...now].filter(([table, digest]) => before?.get(table) !== digest).map(([table]) => table)
    before = now
    if (changed.length === 0) return undefined
    return {
      digest: createHash('sha256')
        .update(JSON.stringify([...now]))
        .digest('hex'),
      changed,
    }
  }
  /** The last step may come so late that the database is dropped before it is read. */
  const unlessOver = (error: unknown): undefined => {
    if (actor.process.alive) throw error
  }
  actor.tracer.observe(async (step, boundary, side) => {
    // No step may pass before the initial state has been read.
    await beginning
    if (side === 'before' && step.kind === 'sql') await turns.enter(step)
    // An open transaction has no visible changes, and later steps of the same round trip may already be running.
    const mayHaveChanged = side === 'after' && step.kind === 'sql' && step.answer?.inTransaction !== true
    const reading = mayHaveChanged && !died ? queue.then(read).catch(unlessOver) : undefined
    if (reading !== undefined) queue = reading.catch(() => {})
    const moment = { step: step.ownName ?? step.label, boundary, side, snapshot: await reading }
    if (side === 'after') turns.leave(step)
    if (died) return 'reset'
    moments.push(moment)
    died = trigger?.firesAt(moment) === true
    return died ? inject('kill', side, actor, context) : 'pass'
  })
  return {
    moments,
    get died() {
      return died
    },
  }
}

async function digests(place: DrillPlace): Promise<ReadonlyMap<string, string>> {
  const names = (await place.query(TABLES)).map(({ name }) => String(name))
  if (names.length === 0) return new Map()
  // sql-built: names of tables as the database has quoted them.
  const each = names.map(
    (name) => `(select md5(coalesce(string_agg(t::text, '|' order by t::text), '')) from ${name} t)`,
  )
  const [row = {}] = await place.query(`select ${each.map((text, index) => `${text} as t${index}`).join(', ')}`)
  return new Map(names.map((name, index) => [name, String(row[`t${index}`])]))
}
