import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestProject } from 'vitest/node'
import { startChosenPostgres } from './services/versions.ts'
import { makeTemplate } from './template.ts'

declare module 'vitest' {
  interface ProvidedContext {
    /** Connection string of the private PostgreSQL of this run. */
    postgresUrl: string
    /** Its major version. The runs of mutants do not provide it. */
    postgresMajor?: number
    /** Name of its database that has our tables. */
    template: string
    /** Folder of the programs that tests start as processes. */
    programs: string
    /** Whether these are the heavy tests, which may need more than npm installs. */
    heavy?: boolean
    /** Whether this is the run before a release, whose tests are heavy too and may take minutes. */
    release?: boolean
    /** AMQP URL of this run's RabbitMQ, for heavy tests only; null when none is installed. */
    amqpUrl?: string | null
  }
}

/** Starts the PostgreSQL that all test files of a project share, with one migrated database that they copy. */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const postgres = await startChosenPostgres({ forgetful: true })
  project.provide('postgresUrl', postgres.url)
  project.provide('postgresMajor', Number(await readFile(join(postgres.dataDir, 'PG_VERSION'), 'utf8')))
  project.provide('template', await makeTemplate(postgres.url))
  const programs = await mkdtemp(join(tmpdir(), 'effectively-once-programs-'))
  project.provide('programs', programs)
  return async () => {
    await postgres.stop()
    await rm(programs, { recursive: true, force: true })
  }
}
