/**
 * Builds the indexes of ./concurrent-indexes.ts without blocking writers.
 *
 * A concurrent build waits for every older transaction of the database, so a small table is locked for an instant instead.
 * Two builds on one table end in a deadlock that one of them survives; the other looks again. The tables work without these
 * indexes, so a build that fails is reported and not thrown.
 *
 * @module
 */

import type { IndexStep } from '../../../../contracts/store/migration.ts'
import { quoted } from '../../../../shared/identifier.ts'
import { backoffMs, pause } from '../../../../shared/waiting.ts'
import { sqlState } from '../connection/classify.ts'
import { isEmbedded } from '../connection/database-address.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { owned } from '../connection/type-parsers.ts'
import { statements } from './concurrent-indexes.sql.ts'
import { type LackingIndex, lackingIndexes } from './concurrent-indexes.ts'
import { openTransactions } from './open-transactions.ts'
import { type SchemaAddress, withClient } from './schema.ts'

export interface IndexPlan {
  readonly asked: readonly string[]
  readonly dryRun: boolean
  readonly waitMs: number
  readonly signal: AbortSignal | undefined
  /** Begins a transaction under the lock and the limits of migrations. False if another process migrates. */
  begin(client: PgClient): Promise<boolean>
}

/** Indexing this much takes some ten milliseconds. */
const SMALL_TABLE_BYTES = 1_048_576
const BETWEEN = { minMs: 50, maxMs: 2_000 }
/** Deadlock, lock timeout, and an index that another process has made or dropped since the look. */
const RACES: readonly (string | undefined)[] = ['40P01', '55P03', '42P07', '23505', '42704']
const WHY = {
  building: 'Another process is building an index on its table. Run migrate again when that has ended.',
  notOwner: 'This role does not own its table. Run migrate as the owner.',
  blocked: 'Long transactions or another migration were in the way. End them, and run migrate again.',
  cancelled:
    'The server cancelled the build. Run migrate again, with pg and without a pooler, or raise statement_timeout.',
}

export async function buildIndexes(address: SchemaAddress, plan: IndexPlan): Promise<IndexStep[]> {
  const { schema } = address
  const { signal } = plan
  const look = (client: PgClient) => lackingIndexes((statement) => client.query(owned(statement)), schema, plan.asked)
  const steps: IndexStep[] = []
  for (const index of await withClient(address, signal, look)) {
    const step = { name: index.name, sql: `${sqlOf(index, schema, true).join(';\n')};` }
    if (plan.dryRun) {
      steps.push(step)
      continue
    }
    const again = async (client: PgClient) => (await look(client)).find(({ name }) => name === index.name)
    const build = (client: PgClient, closeAfterUse: () => void) =>
      buildOne(client, address, plan, () => again(client), closeAfterUse)
    const lacking = await retrying(() => withClient(address, signal, build).catch(whyFailed), plan)
    const open = lacking === WHY.blocked ? await openTransactions(address, 'snapshots', signal) : ''
    steps.push(lacking === undefined ? step : { ...step, lacking: lacking + open })
  }
  return steps
}

async function retrying(build: () => Promise<string | undefined>, { waitMs, signal }: IndexPlan) {
  const deadline = performance.now() + waitMs
  for (let tries = 1; ; tries += 1) {
    const why = await build()
    if (why !== WHY.blocked || performance.now() > deadline) return why
    await pause(backoffMs(tries, BETWEEN), signal)
    signal?.throwIfAborted()
  }
}

/** @returns Why the index is still lacking. */
async function buildOne(
  client: PgClient,
  address: SchemaAddress,
  plan: IndexPlan,
  look: () => Promise<LackingIndex | undefined>,
  closeAfterUse: () => void,
): Promise<string | undefined> {
  if (!(await plan.begin(client))) return WHY.blocked
  const index = await look()
  const isSmall = index !== undefined && (index.tableBytes <= SMALL_TABLE_BYTES || isEmbedded(address))
  const why = index?.isOwner === false ? WHY.notOwner : index?.isBuilding === true ? WHY.building : undefined
  const send = async (sql: readonly string[]) => {
    for (const text of sql) await client.query({ text })
  }
  if (isSmall && why === undefined) await send(sqlOf(index, address.schema, false))
  await send(['commit'])
  if (index === undefined || isSmall || why !== undefined) return why
  // A pooler makes up the process id that it announces, and would lend these settings to other clients.
  const isDirect = String(Reflect.get(client, 'processID')) === index.pid
  if (isDirect) {
    closeAfterUse()
    await client.query(statements('').limits({ lockMs: String(plan.waitMs) }))
  }
  await send(sqlOf(index, address.schema, true))
  return undefined
}

function whyFailed(error: unknown): string {
  if (RACES.includes(sqlState(error))) return WHY.blocked
  if (sqlState(error) === '57014') return WHY.cancelled
  throw error
}

function sqlOf({ name, sql, isInvalid }: LackingIndex, schema: string, isConcurrent: boolean): string[] {
  // sql-built: the name comes from a file of this package.
  const all = [...(isInvalid ? [`drop index concurrently :schema.${name}`] : []), sql]
  return all.map((text) =>
    text.replaceAll(/(?<!:):schema\b/g, quoted(schema)).replace(' concurrently', isConcurrent ? '$&' : ''),
  )
}
