/**
 * `effectively-once migrate`: creates or updates our tables.
 *
 * @module
 */

import type { Command } from 'commander'
import type { MigrationReport } from '../../../src/contracts/store/migration.ts'
import type { Once } from '../../../src/once.ts'
import type { CliIo } from '../io.ts'
import { isOnMongo, type OnceFlags, onceOptions, withOnce } from '../with-once.ts'

interface MigrateFlags extends OnceFlags {
  readonly dryRun?: boolean
}

export function migrate(program: Command, io: CliIo): void {
  const what = 'create or update the tables or collections; safe to run on several machines at once'
  onceOptions(program.command('migrate').description(what))
    .option('--dry-run', 'print the statements that would run, change nothing')
    .action(async (flags: MigrateFlags) => {
      const options = { dryRun: flags.dryRun === true, signal: io.signal }
      const print = async (once: Once<unknown>) =>
        printMigration(await once.migrate(options), isOnMongo(once) ? 'database' : 'schema', flags, io)
      await withOnce(flags, io, print, { isLong: true })
    })
}

function printMigration(report: MigrationReport, noun: string, flags: MigrateFlags, io: CliIo): void {
  const { schema, before, after, steps } = report
  if (flags.json === true) {
    const shown =
      flags.dryRun === true ? steps : steps.map(({ version, name, breaking }) => ({ version, name, breaking }))
    io.out(JSON.stringify({ ...report, steps: shown }))
    return
  }
  if (flags.dryRun === true) {
    for (const step of steps) io.out(step.sql)
    io.err(
      `${noun} ${schema}: ${steps.length} migrations would run (version ${at(before)} to ${at(after)}); nothing was changed`,
    )
    return
  }
  for (const step of steps)
    io.out(
      `applied ${step.name}${step.breaking ? ' (older releases of effectively-once cannot use these tables any more)' : ''}`,
    )
  io.out(`${noun} ${schema} is at version ${at(after)}${steps.length === 0 ? ', nothing to do' : ''}`)
}

const at = (version: number | null): string => (version === null ? 'none' : String(version))
