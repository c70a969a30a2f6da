/**
 * The request units of the stand-in's containers. A container that has used up a second's units answers 429 until it has
 * earned them back. The costs are estimates for indexed documents of 1 KB, after the articles request-units and
 * optimize-cost-reads-writes of learn.microsoft.com/azure/cosmos-db.
 */
import type { Container, Operation } from './container.ts'
import type { Reply, Request } from './stand-in.ts'

const UNITS = { read: 1, page: 3, documentInPage: 0.1, write: 10 }

export class Throughput {
  unitsPerSecond: number = Number.POSITIVE_INFINITY
  /** The wait that a request gets whatever its container has left, as in a hot partition. 0 lets it pass. */
  hotMs: ((request: Request) => number) | undefined
  /** Requests that were refused. */
  throttled = 0
  /** When each container will have earned back all that it has spent. */
  readonly #evenAtMs = new WeakMap<Container, number>()

  /** 0 if the container takes a request now. */
  waitMs(container: Container, request: Request): number {
    const hotMs = this.hotMs?.(request) ?? 0
    const waitMs = Math.max(hotMs, Math.ceil((this.#evenAtMs.get(container) ?? 0) - performance.now() - 1_000))
    if (waitMs > 0) this.throttled += 1
    return waitMs
  }

  charge(container: Container, request: Request, reply: Reply): void {
    const fromMs = Math.max(this.#evenAtMs.get(container) ?? 0, performance.now())
    this.#evenAtMs.set(container, fromMs + (1_000 * unitsOf(request, reply)) / this.unitsPerSecond)
  }
}

/** A replace or patch costs two writes. */
function unitsOf({ kind, method, body }: Request, reply: Reply): number {
  const writeUnits = (type: string) => (/Replace|Patch|PUT|PATCH/.test(type) ? 2 : 1) * UNITS.write
  if (kind === 'read') return UNITS.read
  if (kind === 'write') return writeUnits(method)
  if (kind === 'batch') return (body as Operation[]).reduce((sum, one) => sum + writeUnits(one.operationType), 0)
  return (
    UNITS.page + UNITS.documentInPage * ((reply.body as { Documents?: unknown[] } | undefined)?.Documents?.length ?? 0)
  )
}
