/**
 * The flags `--limit` and `--rate` of an act on many items, and its progress bar.
 *
 * @module
 */

import type { Command } from 'commander'
import type { BulkProgress, PaceOptions } from '../../src/admin/bulk/batch-loop.ts'
import type { CliIo } from './io.ts'
import { wholeNumber } from './whole-number.ts'

export interface RateFlags {
  readonly dryRun?: boolean
  readonly limit?: number
  readonly rate?: number
}

const BAR_CHARS = 24

export function rateOptions(command: Command): Command {
  return command
    .option('--dry-run', 'show what would happen, change nothing')
    .option('--limit <n>', 'end after this many; 1 tries one', wholeNumber)
    .option('--rate <n>', 'at most this many per second (default: 100)', wholeNumber)
}

/** Runs the act with a progress bar. If it fails, the command says how far it came. */
export async function withProgress<Report>(
  { dryRun, limit, rate }: RateFlags,
  io: CliIo,
  act: (limits: PaceOptions) => Promise<Report>,
): Promise<Report> {
  let last: BulkProgress | undefined
  const onProgress = (progress: BulkProgress) => {
    last = progress
    io.progress?.(bar(progress, limit))
  }
  io.progress?.('Counting...')
  try {
    return await act({ dryRun, limit, perSecond: rate, onProgress, signal: io.signal })
  } catch (error) {
    if (last !== undefined) io.err(`Failed after ${last.done} of ${last.total}. The same command continues.`)
    throw error
  }
}

function bar({ total, done, refused }: BulkProgress, limit = total): string {
  const [reached, goal] =
    limit < total ? [done, limit] : [Object.values(refused).reduce((sum, count) => sum + count, done), total]
  const filled = '#'.repeat(Math.floor(BAR_CHARS * Math.min(1, reached / Math.max(1, goal))))
  return `[${filled.padEnd(BAR_CHARS, '.')}] ${reached} of ${goal}; Ctrl+C stops`
}
