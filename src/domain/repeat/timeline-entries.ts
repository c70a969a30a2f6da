/**
 * Timeline entries: the repeats of operations and messages, in the words of a timeline.
 *
 * @module
 */

import type { RepeatRow } from '../../contracts/store/repeat-counts.ts'
import type { Store } from '../../contracts/store/store.ts'
import { isOnceError } from '../../shared/errors.ts'
import { DROPPED, idOfMessage } from './ids-and-retention.ts'
import type { RepeatEvent, RepeatPart } from './repeat.ts'
import type { Repeats } from './report-repeats.ts'

/** Fits the type of ../../admin/timeline/entry.ts, which this layer may not import. */
interface Entry {
  readonly atMs: number
  readonly part: 'request' | 'run' | 'job' | 'delivery'
  readonly event: string
  readonly id: string
  readonly name?: string
  readonly count: number
  readonly text: string
}

interface Entries {
  readonly entries: readonly Entry[]
  readonly next: readonly never[]
  readonly unrecorded: readonly string[]
}

const ROWS_MAX = 10_000
const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/
const LISTENER = 'listener:'

interface Words extends Partial<Record<RepeatEvent, string>> {
  readonly part: Entry['part']
  readonly came: string
}

const REFUSALS = {
  mismatch: 'with another payload, and was refused',
  busy: 'while another attempt was running, and did not run',
  refused: 'and got no result, because the operation waited for a person or its result could not be given out',
}
const WORDS: Readonly<Record<RepeatPart, Words>> = {
  request: { ...REFUSALS, part: 'request', came: 'The request came', repeated: 'and got the stored response' },
  webhook: { ...REFUSALS, part: 'request', came: 'The webhook came', repeated: 'and was answered without running' },
  run: { ...REFUSALS, part: 'run', came: 'The operation was called', repeated: 'and returned the stored result' },
  job: {
    ...REFUSALS,
    part: 'job',
    came: 'The job was started',
    repeated: 'and existed already, so no second job was stored',
    busy: 'while an open transaction held its key, and was refused',
    replaced: 'and got the newer payload',
  },
  delivery: {
    part: 'delivery',
    came: 'got the message',
    repeated: 'and skipped it as a duplicate',
    mismatch: 'with other content, and did not apply that',
    busy: 'while it was waiting or in quarantine, and kept one copy',
  },
}

/**
 * One entry for each way in which a repeat ended, at the time of the first of them. The counts of this process are written first.
 *
 * @param ids - Of operations and of messages.
 */
export async function repeatEntries(
  engine: { readonly store: Store<unknown>; readonly repeats: Repeats },
  ids: readonly string[],
): Promise<Entries> {
  const none = (why: string): Entries => ({ entries: [], next: [], unrecorded: [why] })
  const repeats = await engine.store.repeats?.()
  if (repeats === undefined) return none(`The store "${engine.store.name}" does not record repeats and duplicates.`)
  await engine.repeats.flush()
  const asked = new Map<string, string>([[DROPPED.id, '']])
  for (const id of ids) {
    asked.set(idOfMessage(id), id)
    if (UUID.test(id)) asked.set(id, id)
  }
  try {
    const rows = [...(await repeats.read([...asked.keys()], ROWS_MAX))].sort((a, b) => a.firstAtMs - b.firstAtMs)
    const unrecorded = rows.filter(({ id }) => id === DROPPED.id).map(droppedText)
    if (rows.length === ROWS_MAX) unrecorded.push(`Only ${ROWS_MAX} counts of repeats were read.`)
    return { entries: rows.flatMap((row) => entryOf(row, asked.get(row.id) ?? row.id)), next: [], unrecorded }
  } catch (error) {
    if (!isOnceError(error, 'SCHEMA_MISSING')) throw error
    return none('Repeats and duplicates cannot be read. Run migrate, or grant the right to read the table "repeat".')
  }
}

/** Empty for a row that only a newer release understands. */
function entryOf({ part, event, name, count, firstAtMs, lastAtMs }: RepeatRow, id: string): Entry[] {
  const words = WORDS[part as RepeatPart] as Words | undefined
  const end = words?.[event as RepeatEvent]
  if (words === undefined || end === undefined) return []
  const isListener = name.startsWith(LISTENER)
  const shown = isListener ? name.slice(LISTENER.length) : name
  const who = part === 'delivery' ? `The ${isListener ? 'listener' : 'consumer'} "${shown}" ` : ''
  const [times, last] = count === 1 ? ['once more', ''] : [`${count} more times`, ` The last was at ${iso(lastAtMs)}.`]
  const text = `${who}${words.came} ${times} ${end}.${last}`
  return [{ atMs: firstAtMs, part: words.part, event, id, ...(shown !== '' && { name: shown }), count, text }]
}

function droppedText({ count, firstAtMs, lastAtMs }: RepeatRow): string {
  const period = `From ${iso(firstAtMs)} to ${iso(lastAtMs)}`
  return `${period}, processes dropped ${count} of all repeats and duplicates, so their counts may be too low.`
}

const iso = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19)}Z`
