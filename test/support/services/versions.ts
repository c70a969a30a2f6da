/**
 * Versions: the servers of a test run. Without these variables, PostgreSQL comes from npm and the others from Debian.
 *
 * - `EO_POSTGRES_BINARIES`: a folder with `initdb` and `postgres`.
 * - `EO_RABBITMQ_SERVER`: the start script `sbin/rabbitmq-server`. Its Erlang must be first in `PATH`.
 * - `EO_PGBOUNCER`: the program.
 */
import { existsSync } from 'node:fs'
import { type PostgresService, type PostgresServiceOptions, startPostgres } from '../../../tools/services/postgres.ts'
import { type RabbitService, type RabbitServiceOptions, startRabbit } from '../../../tools/services/rabbitmq.ts'

export const chosenPostgres: string | undefined = pathIn('EO_POSTGRES_BINARIES')
export const chosenRabbit: string | undefined = pathIn('EO_RABBITMQ_SERVER')
export const chosenPgBouncer: string | undefined = pathIn('EO_PGBOUNCER')

export function startChosenPostgres(options: PostgresServiceOptions = {}): Promise<PostgresService> {
  return startPostgres({ ...options, binaries: options.binaries ?? chosenPostgres })
}

export function startChosenRabbit(options: RabbitServiceOptions = {}): Promise<RabbitService> {
  return startRabbit({ ...options, server: options.server ?? chosenRabbit })
}

/** A wrong path is an error, because the run would otherwise pass on another version than it claims. */
function pathIn(variable: string): string | undefined {
  const path = process.env[variable]
  if (path === undefined || path === '') return undefined
  if (!existsSync(path)) throw new Error(`${variable} names ${path}, which does not exist`)
  return path
}
