/** A migrated Cosmos DB database with the package on it, for one test. */
import type { TestContext } from 'vitest'
import type { CosmosOptions, CosmosStore, CosmosTx } from '../../../src/adapters/stores/cosmos/index.ts'
import { createOnce, type OnceOptions } from '../../../src/index.ts'
import type { OnceOn } from '../../../src/once/on-partial-store.ts'
import { type CosmosDatabase, openDatabase } from '../azure/cosmos/account.ts'
import type { Request } from '../azure/cosmos/stand-in.ts'

export type Options = Omit<OnceOptions<CosmosTx>, 'store'>

export function onceOn(store: CosmosStore, options: Options = {}): CosmosOnce {
  return createOnce({ store, quiet: true, ...options })
}

export type CosmosOnce = OnceOn<CosmosTx, keyof CosmosStore>

export interface CosmosScene {
  readonly database: CosmosDatabase
  readonly once: CosmosOnce
  /** As another process: with its own client and session. */
  readonly another: () => CosmosOnce
  /** The documents of the application in one partition, without the members of the service. */
  readonly stored: (partition: string) => Promise<Record<string, unknown>[]>
}

export async function cosmosScene(
  { onTestFinished }: TestContext,
  options: Options = {},
  storeOptions: Partial<CosmosOptions> = {},
): Promise<CosmosScene> {
  const database = await openDatabase()
  const all: CosmosOnce[] = []
  onTestFinished(async () => {
    await Promise.all(all.map((once) => once.stop()))
    await database.close()
  })
  const another = () => {
    const once = onceOn(database.store(storeOptions), options)
    all.push(once)
    return once
  }
  const once = another()
  await once.migrate()
  const stored = async (partition: string) =>
    (await database.documents(partition)).map((one) =>
      Object.fromEntries(Object.entries(one).filter(([name]) => !name.startsWith('_'))),
    )
  return { database, once, another, stored }
}

/** The commit of a work. */
export function isCommit({ kind, container }: Request): boolean {
  return kind === 'batch' && container === 'orders'
}

export function isRead({ kind, container }: Request): boolean {
  return kind === 'read' && container === 'orders'
}

/** Resolves for all callers after `count` of them have called. */
export function meeting(count: number): () => Promise<void> {
  let arrived = 0
  const { promise: opened, resolve: open } = Promise.withResolvers<void>()
  return () => {
    arrived += 1
    if (arrived >= count) open()
    return opened
  }
}
