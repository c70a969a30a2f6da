/**
 * Prisma: it collects the `findUnique` and `$transaction([...])` calls of one tick from all callers, and sends them in the async
 * context of the first. On a guarded pool they would run in the transaction of another request, and be lost with its rollback.
 * So each work gets a collector of its own.
 *
 * Prisma has no option for this. The members used here are private, and a client without them is refused. Clients made by
 * `$extends` and by subclasses share these members.
 *
 * @module
 */

import { workInTransaction } from '../../../../domain/transaction/current-work.ts'
import { hasMethod, memberOf } from '../../../../shared/unknown-values.ts'
import type { PgPool } from '../connection/driver-types.ts'
import { poolFor, poolInside } from '../guarded/guarded-pool.ts'
import type { PlainPool } from '../guarded/plain-pool.ts'

interface Collector {
  readonly constructor: new (options: object) => Collector
  readonly options: object
  request(query: unknown): unknown
}

interface Adapter {
  readonly config: unknown
  externalPool: unknown
}

const NATIVE_ENGINES: ReadonlySet<unknown> = new Set(['LibraryEngine', 'BinaryEngine'])

export function isPrisma(value: unknown): boolean {
  return hasMethod(value, '$queryRawUnsafe')
}

export function joinPrisma(client: object, pool: PgPool, plain: PlainPool): void {
  const collector = memberOf(client, '_requestHandler', 'dataloader')
  if (!hasMethod(collector, 'request') || !hasMethod(collector, 'options', 'batchBy')) {
    throw new TypeError(
      'joinPool() does not know this version of Prisma; use Prisma 6.19 or 7, or once.in(tx) in $transaction',
    )
  }
  // Such an engine of Prisma 6 sends a query itself, or calls the adapter without the async context of the query's caller.
  if (NATIVE_ENGINES.has(memberOf(client, '_engine', 'name'))) {
    throw new TypeError(
      "joinPool() cannot use the native engine of Prisma 6, whose writes would commit outside the request's transaction. " +
        'Set engineType = "client" in the generator block, run prisma generate, and pass { adapter: new PrismaPg(pool) }',
    )
  }
  const adapter = memberOf(client, '_engineConfig', 'adapter') as Adapter | undefined
  // If the pool comes from a second copy of pg, the adapter takes it for settings and would connect to the default host.
  if (adapter === undefined || poolInside(adapter.externalPool ?? adapter.config) !== plain) {
    throw new TypeError('joinPool() needs a client on the same pool: new PrismaClient({ adapter: new PrismaPg(pool) })')
  }
  adapter.externalPool = poolFor(pool, plain, {})
  collectByWork(collector as Collector)
}

function collectByWork(common: Collector): void {
  const request = common.request.bind(common)
  const collectors = new WeakMap<object, Collector>()
  common.request = (query) => {
    const work = workInTransaction()
    if (work === undefined) return request(query)
    const own = collectors.get(work) ?? new common.constructor(common.options)
    collectors.set(work, own)
    return own.request(query)
  }
}
