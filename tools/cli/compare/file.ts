/**
 * The run of `compare`: from the file to the printed report and the exit code.
 *
 * @module
 */

import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import type {
  CompareOptions,
  CompareProgress,
  Difference,
  DifferenceKind,
} from '../../../src/admin/comparison/options-and-report-types.ts'
import { keepFirst } from '../../statement/differences.ts'
import { checkSize } from '../../statement/lines.ts'
import type { StatementOptions } from '../../statement/options.ts'
import { openStatement } from '../../statement/read.ts'
import { zoneOf } from '../../statement/zone.ts'
import { type CliIo, DifferencesFound, ToldError, UsageError } from '../io.ts'
import { withSameTarget } from '../list/target-flags.ts'
import { type OnceFlags, withOnce } from '../load-once.ts'
import { instant } from '../period-flags.ts'
import { jsonLine } from '../table.ts'
import { withCsvFile } from './csv.ts'
import { readingText, reportText } from './text.ts'

const SHOWN_MAX = 20

export interface CompareFlags
  extends OnceFlags,
    StatementOptions,
    Pick<CompareOptions, 'effect' | 'resultField' | 'sign' | 'edgeMs'> {
  readonly from?: string
  readonly to?: string
  readonly csv?: string
}

export async function compareFile(name: string, flags: CompareFlags, io: CliIo): Promise<void> {
  const { from, to, effect, resultField, sign, edgeMs } = flags
  if (from === undefined || to === undefined) {
    throw new UsageError('compare needs --from and --to: the period that the statement covers')
  }
  // The reader refuses an unknown zone.
  const [nowMs, zone] = [Date.now(), zoneOf(flags.zone ?? 'UTC')]
  const [fromMs, toMs] = [instant(from, nowMs, zone), instant(to, nowMs, zone)]
  const [path, csv] = [resolve(io.cwd, name), flags.csv === undefined ? undefined : resolve(io.cwd, flags.csv)]
  const [file, replaced] = await Promise.all([path, csv ?? ''].map((one) => stat(one).catch(() => undefined)))
  if (file === undefined || file.isDirectory()) throw new UsageError(`${name} is not a file that can be read`)
  if (replaced !== undefined && (!replaced.isFile() || (replaced.ino === file.ino && replaced.dev === file.dev))) {
    throw new UsageError('--csv needs the name of a file other than the statement')
  }
  checkSize(file.size)
  const bytes = createReadStream(path, { signal: io.signal })
  const onProgress = ({ calls, rows, differences }: CompareProgress) => {
    const share = file.size > 0 ? ` (${Math.floor((100 * bytes.bytesRead) / file.size)} %)` : ''
    io.progress?.(`${calls} calls, ${rows} rows${rows > 0 ? share : ''}, ${differences} differences`)
  }
  try {
    const statement = await openStatement(bytes, flags)
    const options = { fromMs, toMs, effect, resultField, sign, edgeMs, onProgress, signal: io.signal }
    const shown = new Map<DifferenceKind, Difference[]>()
    const report = await withCsvFile(csv, (write) => {
      const onDifference = (difference: Difference) => {
        keepFirst(shown, difference, SHOWN_MAX)
        return write?.(difference)
      }
      return withOnce(flags, io, ({ admin }) => admin.compare(statement.rows, { ...options, onDifference }))
    })
    io.err(readingText(statement.reading()))
    withSameTarget(io, flags).out(
      flags.json === true ? jsonLine(report) : reportText(report, [...shown.values()].flat()),
    )
    if (report.total > 0 && report.misread === undefined) throw new DifferencesFound()
    if (report.isInconclusive) throw new ToldError()
  } finally {
    bytes.destroy()
  }
}
