/** Parts: which tests run again on which versions. docs/reference/support.md says the same to users. */
import { readdirSync } from 'node:fs'
import { SIZED } from '../../test/support/sized-files.ts'
import type { Need } from './needs.ts'

/** A project of vitest.config.ts. */
export type Project = 'quick' | 'heavy' | 'release'

/** A pattern is the start of a path below test/. It ends before the tier, so a file stays in its part if it moves to another one. */
export interface Part {
  readonly needs: readonly Need[]
  /** The files that match these patterns, or all files of `npm test`. */
  readonly runs: readonly string[] | 'quick'
  readonly except?: readonly string[]
  /** Whether a file that has two sizes runs at the larger one. */
  readonly isLarge?: true
  /** Whether the release check runs it without `--all`. */
  readonly isUsual?: true
}

const below = (folder: string, ...names: readonly string[]) => names.map((name) => `${folder}/${name}`)

/** These files test the repository or its scripts, not the package. */
const OF_REPOSITORY = ['scripts/', ...below('package', 'boundary.', 'core-size.', 'docs.', 'types.')]

/** These files use no PostgreSQL server, or test the layers above the stores, whose statements other files send too. */
const ABOVE_STORES = [
  ...below('adapters', 'brokers/', 'frameworks/', 'stores/pglite/', 'webhooks/'),
  ...below('tools', 'cli/demo.', 'memory/', 'services/', 'testing/'),
  'client/',
  ...below('domain', 'effect/', 'provider/'),
  'fingerprint/',
  'http/',
  'shared/',
]

/** These files use RabbitMQ or PgBouncer. */
const OF_SERVERS = [
  ...below('adapters/stores', 'postgres/pgbouncer/', 'postgres/libraries/libraries.', 'postgres-js/poolers.'),
  'adapters/brokers/rabbitmq/',
  ...below('domain', 'inbox/rabbitmq-garbage.', 'relay/relay-rabbitmq.', 'standstill/events'),
  'tools/conformance/rabbitmq.',
]

/** These files use Hono, Koa, NestJS, pg-boss or Graphile Worker. */
const OF_HOSTS = [
  ...below('adapters/frameworks', 'hono.', 'hono-streaming.', 'nestjs', 'plugins/'),
  ...below('adapters/runners', 'graphile-worker.', 'pg-boss'),
  ...below('http', 'fetch/hono-node-response.', 'routes/', 'webhook/advice.', 'webhook/frameworks.'),
  ...below('http', 'flows/scenarios.test.', 'late-authentication.', 'reports/set-up-warnings.'),
]

/** These files start processes: the command, crashes, a standby. They need no other server than PostgreSQL. */
const OF_PROCESSES = [
  ...below('adapters', 'runners/pg-boss.', 'stores/postgres/standby.'),
  ...below('crash', 'transaction-races.', 'transaction-lost-answers.', 'transaction-shared-connections.'),
  ...below('tools', 'cli/cli.', 'cli/quarantine.', 'drill/drill.'),
  'domain/relay/relay-poison.',
]

/** The drivers and ORMs for PostgreSQL. */
const OF_LIBRARIES = [
  ...below('adapters/stores', 'pglite/', 'postgres-js/', 'postgres/guarded/', 'postgres/libraries/'),
  ...below('tools/conformance', 'pglite.', 'postgres-js.'),
  'http/guarded-pool.',
]

const OF_MONGODB = [
  ...below('adapters/stores/mongodb', 'mongoose.', 'transaction.', 'hot-document.', 'faults.'),
  ...below('adapters/stores/mongodb', 'same-as-plain/mongoose.', 'unawaited.'),
  ...below('adapters/stores/mongodb', 'admin/conformance.', 'changed-libraries.', 'inbox-conformance.'),
  ...below('tools/conformance', 'mongodb-job.', 'mongodb-operation.', 'mongodb-outbox.'),
]

/** These files depend on the database, and wait too long for `npm test`. */
const SLOW = [
  ...below('adapters/stores/postgres', 'job/races.', 'job/resolution.', 'migrate.'),
  ...below('domain', 'job/kill-at-call.', 'job/lost-answers.', 'listener/idle.', 'relay/key-flow-control.'),
  ...below('domain', 'field-failures.', 'job/lease-owners.', 'operation/pool.', 'relay/relay-several.'),
  ...below('domain/schedule', 'database-access-limit.', 'scheduler.'),
  ...below('domain/standstill', 'culprits.', 'events.', 'unclaimed-work.'),
  ...below('domain', 'any-order.', 'books-balance.'),
  'admin/nothing-is-left.',
  'adapters/runners/lost-connection.',
  'package/two-versions.',
  'released/databases.',
]

const CONFORMANCE = below('tools/conformance', 'inbox.', 'job.', 'operation.')

export const PARTS: Readonly<Record<string, Part>> = {
  oldest: {
    needs: ['postgres14', 'oldestPackages'],
    runs: 'quick',
    except: [
      ...OF_REPOSITORY,
      ...ABOVE_STORES,
      ...OF_LIBRARIES,
      // It needs the option `pipeline`, which pg 8.11 ignores.
      'adapters/stores/postgres/connection/client-checkout.',
    ],
    isUsual: true,
  },
  // Also the other kinds of pools, and the time limits that the server has only since PostgreSQL 17.
  'oldest-heavy': {
    needs: ['postgres14', 'oldestPackages'],
    runs: [
      ...OF_LIBRARIES,
      ...OF_PROCESSES,
      ...SLOW,
      ...CONFORMANCE,
      'adapters/stores/postgres/job/frozen-step.',
      'admin/resend/history.',
    ],
    // The first needs the option `pipeline` too, and Prisma 8 needs pg 8.22.
    except: ['crash/transaction-shared-connections.', 'adapters/stores/postgres/libraries/prisma-8.'],
    isLarge: true,
  },
  'oldest-mongodb': { needs: ['oldestMongoPackages'], runs: OF_MONGODB },
  previous: { needs: ['previousPackages'], runs: OF_HOSTS, isUsual: true },
  servers: {
    needs: ['erlang', 'rabbitmq', 'pgbouncer'],
    runs: OF_SERVERS,
    except: ['adapters/brokers/rabbitmq/cluster.'],
  },
  stores: {
    needs: ['postgres19'],
    runs: [
      ...CONFORMANCE,
      ...below('tools/conformance', 'erase.', 'outbox.', 'own-store.', 'postgres-js.', 'progress.', 'retention.'),
      'adapters/stores/postgres/migrate.',
    ],
  },
}

/**
 * The test files of a part, by their paths from the root.
 *
 * @param only - Takes the files whose path contains one of these texts, instead of the part's own.
 * @throws If a pattern or a text matches no file: a file that was renamed must not leave its part unnoticed.
 */
export function filesOf({ runs, except = [] }: Part, only?: readonly string[]): readonly string[] {
  const all = readdirSync('test', { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.test.ts'))
    .map((file) => `test/${file}`)
  const containing = (text: string) => {
    const found = all.filter((path) => path.includes(text))
    if (found.length === 0) throw new Error(`no test file matches "${text}"`)
    return found
  }
  if (only !== undefined) return [...new Set(only.flatMap(containing))]
  const matching = (patterns: readonly string[]) => new Set(patterns.flatMap((one) => containing(`test/${one}`)))
  const left = matching(except)
  const taken = runs === 'quick' ? all.filter((path) => tierOf(path) === 'quick') : [...matching(runs)]
  return taken.filter((path) => !left.has(path))
}

export function projectOf(path: string, { isLarge }: Part): Project {
  return isLarge === true && SIZED.includes(path) ? 'heavy' : tierOf(path)
}

function tierOf(path: string): Project {
  if (path.endsWith('.release.test.ts')) return 'release'
  return path.endsWith('.heavy.test.ts') ? 'heavy' : 'quick'
}
