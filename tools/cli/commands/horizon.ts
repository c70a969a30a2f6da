/**
 * `effectively-once horizon`: shows how late a repeat can come at each entry point of the application.
 *
 * @module
 */

import type { Command } from 'commander'
import type { Horizon } from '../../../src/domain/retention/retry-horizon-check.ts'
import { findConfig } from '../config.ts'
import { type CliIo, ToldError, UsageError } from '../io.ts'
import { type OnceFlags, withOnce } from '../load-once.ts'
import { age, jsonLine, tableText } from '../table.ts'

const IMPORT = 'that exports `once` and imports the modules that define your routes, consumers and jobs'

export function horizon(program: Command, io: CliIo): void {
  program
    .command('horizon')
    .description('show how late a repeat can come, and fail if a retention is shorter')
    .option('--config <file>', `file ${IMPORT} (default: effectively-once.config.{mjs,js,ts})`)
    .option('--json', 'print one line of JSON')
    .action(async (flags: OnceFlags) => {
      if (findConfig(flags.config, io) === undefined) {
        throw new UsageError(`horizon reads the options of your program. Name a file with --config ${IMPORT}`)
      }
      const horizons = await withOnce(flags, io, (once) => once.admin.horizons())
      if (horizons.length === 0) throw new UsageError(`No entry point is defined. Use a configuration file ${IMPORT}`)
      io.out(flags.json === true ? jsonLine(horizons) : horizonText(horizons))
      if (horizons.some(isShort)) throw new ToldError()
    })
}

function horizonText(horizons: readonly Horizon[]): string {
  return tableText({
    title: 'How late a repeat can come',
    columns: ['STATE', 'ENTRY POINT', 'RETENTION', 'HORIZON', 'SOURCES'],
    rows: horizons.map((one) => [
      stateOf(one),
      one.entryPoint,
      age(one.retentionMs),
      one.horizonMs === 0 ? null : age(one.horizonMs),
      one.sources.map(({ name, ms, adds }) => `${adds === true ? '+ ' : ''}${name}: ${age(ms)}`).join(', ') || null,
    ]),
    next: [
      ...(horizons.filter(isShort).length > 0
        ? [['Raise retentionMs where it is too short; --json has the exact numbers'] as const]
        : []),
      ...(horizons.some(({ horizonMs }) => horizonMs === 0)
        ? [['Where the horizon is unknown, set horizonMs, or the option horizon of createOnce'] as const]
        : []),
    ],
  })
}

function stateOf(one: Horizon): string {
  if (one.horizonMs === 0) return 'unknown'
  return isShort(one) ? 'too short' : 'ok'
}

function isShort({ retentionMs, horizonMs }: Horizon): boolean {
  return retentionMs < horizonMs
}
