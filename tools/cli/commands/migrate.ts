/**
 * `effectively-once migrate`: creates or updates our tables.
 *
 * @module
 */

import type { Command } from 'commander'
import type { MigrationReport } from '../../../src/contracts/store/migration.ts'
import { findConfig, loadConfig } from '../config.ts'
import { withDatabase } from '../database.ts'
import { type CliIo, UsageError } from '../io.ts'

interface MigrateFlags {
  readonly config?: string
  readonly schema?: string
  readonly dryRun?: boolean
  readonly json?: boolean
}

export function migrate(program: Command, io: CliIo): void {
  program
    .command('migrate')
    .description('create or update the tables; safe to run on several machines at once')
    .option('--config <file>', 'file that exports `once` (default: effectively-once.config.{mjs,js,ts})')
    .option('--schema <name>', 'schema of the tables, if there is no configuration file (default: effectively_once)')
    .option('--dry-run', 'print the SQL that would run, change nothing')
    .option('--json', 'print one line of JSON')
    .addHelpText('after', '\nWithout a configuration file, the command uses the database in DATABASE_URL.')
    .action(async (flags: MigrateFlags) => printMigration(await report(flags, io), flags, io))
}

async function report(flags: MigrateFlags, io: CliIo): Promise<MigrationReport> {
  const options = { dryRun: flags.dryRun === true, signal: io.signal }
  const config = findConfig(flags.config, io)
  if (config === undefined) {
    return withDatabase(io, async (pool) => {
      const postgres = await import('../../../src/adapters/stores/postgres/schema/migrate.ts')
      return postgres.migrate(pool, { ...options, schema: flags.schema })
    })
  }
  if (flags.schema !== undefined) {
    throw new UsageError(`Remove --schema: ${config} sets the schema`)
  }
  const { once } = await loadConfig(config)
  return once.migrate(options)
}

function printMigration(report: MigrationReport, flags: MigrateFlags, io: CliIo): void {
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
      `schema ${schema}: ${steps.length} migrations would run (version ${at(before)} to ${at(after)}); nothing was changed`,
    )
    return
  }
  for (const step of steps)
    io.out(
      `applied ${step.name}${step.breaking ? ' (older releases of effectively-once cannot use these tables any more)' : ''}`,
    )
  io.out(`schema ${schema} is at version ${at(after)}${steps.length === 0 ? ', nothing to do' : ''}`)
}

const at = (version: number | null): string => (version === null ? 'none' : String(version))
