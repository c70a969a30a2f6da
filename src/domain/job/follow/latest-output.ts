/**
 * Latest output: the last value of `op.emit`, read from the end of the job's rows.
 *
 * @module
 */

import { OUTPUT_END } from '../../../contracts/store/job/output.ts'
import type { KeyRing } from '../../../encryption/key-ring.ts'
import type { Engine } from '../../operation/engine.ts'
import { batchesOf, contentOf, LATEST_LENGTH_MAX, nameOfRow } from '../../stored/output-rows.ts'
import { openedRow } from './feeds.ts'

/** A row may have no value, and only say that a step has ended. So many of them in a row hide a long value. */
const ROWS_MAX = 16

/** To be spread into the status. @throws {OnceError} SECRET_MISSING, RESULT_UNAVAILABLE. */
export async function latestOutput<Tx>(
  { store }: Engine<Tx>,
  id: string,
  ring: KeyRing | undefined,
): Promise<{ readonly output: unknown } | undefined> {
  let after = OUTPUT_END
  for (let rows = 0; rows < ROWS_MAX; rows++) {
    const [page] = await store.jobs.output([{ id, after, isSeek: true }], 1)
    const [row] = page?.rows ?? []
    if (row === undefined) return undefined
    const content = contentOf(openedRow(row, id, ring))
    const { latest: [step, text] = [], open = [] } = content.totals ?? {}
    // As in ./reader.ts, no owner has taken these values back.
    const isVoid = page?.state !== 'processing' && open.some(([name, hasReturned]) => name === step && !hasReturned)
    if (text === undefined || (rows === 0 && isVoid)) return undefined
    if (text.length < LATEST_LENGTH_MAX) return { output: JSON.parse(text) as unknown }
    const batches = batchesOf(row, content)
    const group = batches.flatMap(([, , ...groups]) => groups).findLast((one) => one.length > 1)
    if (group !== undefined) return { output: group.at(-1) }
    after = nameOfRow(batches[0]?.[1] ?? 0)
  }
  return undefined
}
