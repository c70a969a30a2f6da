/**
 * The application's `once` for a command: from its configuration file, or made for the database that DATABASE_URL names.
 *
 * @module
 */

import type { Command } from 'commander'
import { watched } from '../../src/domain/transaction/watch.ts'
import type { Once } from '../../src/once.ts'
import { findConfig, loadConfig } from './config.ts'
import { withDatabase } from './database.ts'
import { type CliIo, UsageError } from './io.ts'

/** A command that runs this long asks the database a question, which gets the same time. */
const PROBE_MS = 1_500

export interface OnceFlags {
  readonly config?: string
  readonly schema?: string
  readonly json?: boolean
}

export function onceOptions(command: Command): Command {
  return command
    .option('--config <file>', 'file that exports `once` (default: effectively-once.config.{mjs,js,ts})')
    .option('--schema <name>', 'schema of the tables, if there is no configuration file (default: effectively_once)')
    .option('--json', 'print one line of JSON')
    .addHelpText('after', '\nWithout a configuration file, the command uses the database in DATABASE_URL.')
}

export async function withOnce<T>(flags: OnceFlags, io: CliIo, use: (once: Once<unknown>) => Promise<T>): Promise<T> {
  const config = findConfig(flags.config, io)
  if (config === undefined) {
    return withDatabase(io, async (pool) => {
      const [{ createOnce }, { postgres }] = await Promise.all([
        import('../../src/create-once.ts'),
        import('../../src/adapters/stores/postgres/index.ts'),
      ])
      return use(createOnce({ store: postgres(pool, { schema: flags.schema }) }) as Once<unknown>)
    })
  }
  if (flags.schema !== undefined) {
    throw new UsageError(`Remove --schema: ${config} sets the schema`)
  }
  const { once } = await loadConfig(config)
  const silent = () => io.err(`Still waiting for the database of ${config}. Check its host, its port and its locks.`)
  // The pool is hidden in `once`, and a command may be slow for other reasons. The command reports any failure.
  const probe = () => void watched(once.check(), silent, PROBE_MS).catch(() => {})
  return watched(use(once), probe, PROBE_MS)
}
