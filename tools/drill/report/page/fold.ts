/**
 * Fold: shortens a long sequence. Repetitions go first, then the rows that are far from a fault.
 *
 * @module
 */

import { isArrow, type Row, type Sequence } from './sequence.ts'
import { counted } from './words.ts'

/** Longest group of rows that is looked for as a repetition. */
const GROUP_MAX = 16
/** Up to three equal groups stay, because they are often the duplicates that the picture must show. */
const REPEATS_MIN = 4

/** A row, and the index of the first original row that it stands for. */
interface Kept {
  readonly row: Row
  readonly at: number
}

/** @param stepsMax - Rows that stay, besides the remarks on the folds. */
export function folded({ lanes, rows, spans }: Sequence, stepsMax: number): Sequence {
  const kept = nearFaults(withoutRepeats(rows), rows, stepsMax)
  const indexOf = (at: number): number => kept.findLastIndex((one) => one.at <= at)
  const moved = spans.map((span) => ({
    ...span,
    first: indexOf(span.first),
    last: span.last === undefined ? undefined : indexOf(span.last),
  }))
  return {
    lanes,
    rows: kept.map(({ row }) => row),
    spans: moved.filter(({ first, last }) => first !== last || kept[first]?.row.kind !== 'fold'),
  }
}

function withoutRepeats(rows: readonly Row[]): readonly Kept[] {
  const keys = rows.map((row) => JSON.stringify(row))
  const kept: Kept[] = []
  for (let at = 0; at < rows.length;) {
    const { size, times } = repetitionAt(keys, at)
    for (const [offset, row] of rows.slice(at, at + size).entries()) kept.push({ row, at: at + offset })
    if (times > 1) {
      const group = size === 1 ? 'The last step repeats' : `The last ${size} steps repeat`
      kept.push({ row: { kind: 'fold', text: `${group} ${times - 1} more times` }, at: at + size })
    }
    at += size * times
  }
  return kept
}

function repetitionAt(keys: readonly string[], at: number): { readonly size: number; readonly times: number } {
  for (let size = 1; size <= GROUP_MAX; size += 1) {
    let end = at + size
    while (end < keys.length && keys[end] === keys[end - size]) end += 1
    const times = Math.floor((end - at) / size)
    if (times >= REPEATS_MIN) return { size, times }
  }
  return { size: 1, times: 1 }
}

function nearFaults(kept: readonly Kept[], rows: readonly Row[], stepsMax: number): readonly Kept[] {
  if (kept.length <= stepsMax) return kept
  const faults = kept.flatMap(({ row }, index) => (row.kind === 'fault' ? [index] : []))
  const rank = ({ row }: Kept, index: number): number => {
    if (row.kind === 'fault') return -1
    const distance = Math.min(index + 1, kept.length - index, ...faults.map((fault) => Math.abs(fault - index)))
    return row.kind === 'death' || lasts(row) ? Math.min(distance, 3) : distance
  }
  const ranked = kept.map((one, index) => ({ one, rank: rank(one, index) })).sort((a, b) => a.rank - b.rank)
  const stays = new Set<Kept | undefined>(ranked.slice(0, stepsMax).map(({ one }) => one))
  // A remark on a repetition refers to the rows before it.
  const isShown = (one: Kept, index: number): boolean =>
    stays.has(one) && (one.row.kind !== 'fold' || stays.has(kept[index - 1]))
  const shown = kept.filter(isShown)
  const next = new Map(kept.map((one, index) => [one, kept[index + 1]?.at ?? rows.length]))
  const gap = (from: number, to: number): readonly Kept[] => {
    if (from === to) return []
    const changes = rows.slice(from, to).filter(lasts).length
    const among = changes === 0 ? '' : `, with ${counted(changes, 'lasting change')}`
    return [{ row: { kind: 'fold', text: `${counted(to - from, 'step')} left out${among}` }, at: from }]
  }
  return [
    ...gap(0, shown[0]?.at ?? 0),
    ...shown.flatMap((one, index) => [one, ...gap(next.get(one) ?? 0, shown[index + 1]?.at ?? rows.length)]),
  ]
}

const lasts = (row: Row): boolean => isArrow(row) && (row.change === 'committed' || row.change === 'done')
