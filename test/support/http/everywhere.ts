/** Every adapter and every store that tables of routes run on. */
import { test } from 'vitest'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { memoryHarness } from '../harnesses/memory.ts'
import { postgresHarness } from '../harnesses/postgres.ts'
import type { Adapter } from './adapter.ts'
import { expressAdapters } from './adapters/express.ts'
import { fastifyAdapter } from './adapters/fastify.ts'
import { fetchAdapter } from './adapters/fetch.ts'
import { honoAdapter } from './adapters/hono.ts'
import { koaAdapter } from './adapters/koa.ts'
import { nestAdapters } from './adapters/nestjs.ts'
import { nodeAdapter } from './adapters/node.ts'

export const ADAPTERS: readonly Adapter[] = [
  nodeAdapter,
  fetchAdapter,
  ...expressAdapters,
  fastifyAdapter,
  honoAdapter,
  koaAdapter,
  ...nestAdapters,
]
export const STORES: Readonly<Record<string, StoreHarness>> = {
  memory: memoryHarness,
  postgres: postgresHarness({ pipeline: true }),
}

/** A row of a table of routes. */
interface Row<World> {
  readonly name: string
  readonly needs?: string
  run(adapter: Adapter, world: World): Promise<void>
}

/** A case that needs an ability which the framework lacks is not registered, and the reason is printed. */
export function register<World>(one: Row<World>, adapter: Adapter, world: () => World): void {
  const reason = one.needs === undefined ? undefined : adapter.lacks?.(one.needs)
  if (reason === undefined) test(one.name, () => one.run(adapter, world()))
  else console.log(`not applicable to ${adapter.name}: "${one.name}": ${reason}`)
}
