/** Parts: which tests run again on which versions. docs/reference/versions.md says the same to users. */
import { readdirSync } from 'node:fs'
import { SIZED } from '../../test/support/sized-files.ts'
import type { Need } from './needs.ts'

export interface Part {
  readonly needs: readonly Need[]
  /** A project of vitest.config.ts. */
  readonly project: 'quick' | 'heavy'
  /** Whether a test file runs, by its path below test/. */
  readonly runs: (file: string) => boolean
}

/** These files test the repository or its scripts, not the package. */
const OF_REPOSITORY = /^package\/(boundary|core-size|docs|layout|manual|types)\.|^scripts\//
/** These files use no PostgreSQL server, or test the layers above the stores, whose statements other files send too. */
const ABOVE_STORES =
  /^(adapters\/(brokers|frameworks|stores\/pglite|webhooks)|client|domain\/effect|fingerprint|http|shared|tools\/(memory|services|testing))\/|^tools\/cli\/demo\./
const OF_SERVERS = /\/(brokers|pgbouncer|runners|plugins)\/|rabbitmq/

/** Heavy only because they start processes: the command, crashes, a standby. They need no other server than PostgreSQL. */
const OF_PROCESSES =
  /(^crash\/guard-(races|lost-answers|shared-connections)|\/(cli|quarantine|drill|former-labels|pg-boss|standby|relay-poison))\.heavy/

export const PARTS: Readonly<Record<string, Part>> = {
  // The Node.js of this process, which is 20 in CI. `npm test` has run everything on it already.
  oldest: {
    needs: ['postgres14'],
    project: 'quick',
    // The plans need `explain (generic_plan)`, which came with PostgreSQL 16.
    runs: (file) => !OF_REPOSITORY.test(file) && !ABOVE_STORES.test(file) && !file.endsWith('/sql/plans.test.ts'),
  },
  // The other kinds of pools, and the time limits that the server has only since PostgreSQL 17.
  'oldest-heavy': {
    needs: ['postgres14'],
    project: 'heavy',
    runs: (file) => /\/(conformance\/(inbox|job|operation)|frozen-step)\./.test(file) || OF_PROCESSES.test(file),
  },
  'oldest-mongodb': {
    needs: ['mongoose7'],
    project: 'heavy',
    runs: (file) =>
      /\/(conformance\/mongodb-|mongodb\/(mongoose\.|inbox-conformance\.|admin\/conformance\.))/.test(file),
  },
  newest: {
    needs: ['node24', 'newestPackages'],
    project: 'quick',
    runs: (file) => !OF_REPOSITORY.test(file),
  },
  'newest-heavy': {
    needs: ['node24', 'newestPackages', 'erlang', 'rabbitmq', 'pgbouncer'],
    project: 'heavy',
    runs: (file) =>
      OF_SERVERS.test(file) ||
      OF_PROCESSES.test(file) ||
      /\/(demo-memory|keyed-route|mikro-orm|restart)\.|^http\/processes\./.test(file),
  },
  stores: {
    needs: ['node26', 'postgres18'],
    project: 'quick',
    runs: (file) => /\/(conformance\/|migrate\.)/.test(file),
  },
}

/** The test files of a part, by their paths from the root. */
export function filesOf({ project, runs }: Part): readonly string[] {
  const isHeavy = (path: string): boolean => path.endsWith('.heavy.test.ts')
  return readdirSync('test', { recursive: true, encoding: 'utf8' })
    .filter((file) => /(?<!\.release)\.test\.ts$/.test(file) && runs(file))
    .map((file) => `test/${file}`)
    .filter((path) => (project === 'quick' ? !isHeavy(path) : isHeavy(path) || SIZED.includes(path)))
}
