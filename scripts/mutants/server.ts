import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestProject } from 'vitest/node'
import { makeTemplate } from '../../test/support/template.ts'

/** Hands on the server that the runner has started; tests that need RabbitMQ are not for mutants. */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const url = process.env['MUTANTS_POSTGRES_URL']
  if (url === undefined) throw new Error('started by npm run mutants only')
  project.provide('postgresUrl', url)
  // A mutant may break the migration; its test then reports that.
  project.provide('template', await makeTemplate(url).catch(() => 'none'))
  // Mutants name the tests as `npm test` has them: the heavy run takes the conformance suites on other pools.
  project.provide('heavy', false)
  const programs = await mkdtemp(join(tmpdir(), 'effectively-once-programs-'))
  project.provide('programs', programs)
  return () => rm(programs, { recursive: true, force: true })
}
