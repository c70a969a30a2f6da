/**
 * The file of `--csv`.
 *
 * @module
 */

import { open, rename, rm } from 'node:fs/promises'
import type { CompareOptions } from '../../../src/admin/comparison/options-and-report-types.ts'
import { CSV_HEADER, csvLine } from '../../statement/differences.ts'

const BUFFER_CHARS = 65_536

/** The file appears only after `use` has succeeded, because a part of the differences would pass for all. */
export async function withCsvFile<T>(
  path: string | undefined,
  use: (onDifference: CompareOptions['onDifference']) => Promise<T>,
): Promise<T> {
  if (path === undefined) return await use(undefined)
  const partial = `${path}.${process.pid}.partial`
  const file = await open(partial, 'w')
  let text = CSV_HEADER
  const flush = () => {
    const full = text
    text = ''
    return file.appendFile(full)
  }
  try {
    const result = await use((difference) => {
      text += csvLine(difference)
      return text.length > BUFFER_CHARS ? flush() : undefined
    })
    await flush()
    await file.close()
    await rename(partial, path)
    return result
  } finally {
    await file.close()
    await rm(partial, { force: true })
  }
}
