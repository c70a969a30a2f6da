/**
 * Output pages: the output of an operation is read in pages of a bounded size.
 *
 * @module
 */

import type { JobStore } from '../../contracts/store/job/job-store.ts'
import { OUTPUT_ROW, type OutputPage } from '../../contracts/store/job/output.ts'

export const PAGE_BYTES_MAX = 262_144

export async function* pagesOf(store: Pick<JobStore<unknown>, 'output'>, id: string): AsyncGenerator<OutputPage, void> {
  for (let after = OUTPUT_ROW; ;) {
    const [page] = await store.output([{ id, after }], PAGE_BYTES_MAX)
    if (page !== undefined) yield page
    if (page?.isCut !== true) return
    after = page.rows.at(-1)?.name ?? after
  }
}

/** The rows of a page, for a store that cuts it in the process. */
export function firstRows<Row>(
  following: readonly Row[],
  bytesOf: (row: Row) => number,
  bytesMax: number,
): { readonly rows: readonly Row[]; readonly isCut: boolean } {
  let count = 0
  for (let bytes = 0; count < following.length && bytes < bytesMax; count++) bytes += bytesOf(following[count] as Row)
  return { rows: following.slice(0, count), isCut: count < following.length }
}
