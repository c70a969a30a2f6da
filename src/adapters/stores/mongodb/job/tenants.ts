/**
 * The limits of tenants: storing them, and their use by one claim (../../../../domain/claim/tenant-rates.ts).
 *
 * @module
 */

import type { TenantLimits } from '../../../../contracts/store/job/tenant-limits.ts'
import { lastTurnAfter, needsTurn, type ScopeRate, turnInMs } from '../../../../domain/claim/tenant-rates.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import { literals } from '../connection/expressions.ts'
import { CONTROL_FORMAT, CONTROLS, type ControlDocument, controlId } from '../control/documents.ts'
import type { Document, MongoSession } from '../driver-types.ts'
import { inCallersTransaction, noteChange } from '../transaction/callers-transaction.ts'
import { type JobDocument, TENANT_FORMAT, TENANTS, type TenantDocument } from './documents.ts'

const DOING = 'keeping the limit of a tenant'

const idOf = (part: 'limit' | 'turn', kind: string, scope: string) => `${part} ${kind} ${scope}`

/** The filter for the turns of all kinds. */
export const TURNS: Document = { _id: { $gt: 'turn ', $lt: 'turn!' } }

export function tenantLimits(database: MongoDatabase): TenantLimits<unknown> {
  const tenants = () => database.collection(TENANTS)
  const find = (filter: Document, limit: number) =>
    tenants()
      .find(filter, { limit, projection: { _id: 1 } })
      .toArray()
  return {
    async set(name, scope, limit, tx) {
      // Outside the transaction, which would otherwise stop all claims of the kind.
      const $set = { format: CONTROL_FORMAT, part: 'kind', name, hasTenants: true }
      await database.run(DOING, () =>
        database.collection(CONTROLS).updateOne({ _id: controlId('kind', name) }, { $set }, { upsert: true }),
      )
      const _id = idOf('limit', name, scope)
      const numbers = Object.fromEntries(Object.entries(limit).filter(([, value]) => value !== undefined))
      const $replaceWith = literals({ _id, format: TENANT_FORMAT, scope, ...numbers })
      const write = async (session?: MongoSession): Promise<void> => {
        if (Object.keys(numbers).length === 0) await tenants().deleteMany({ _id }, { session })
        else await tenants().updateOne({ _id }, [{ $replaceWith }], { session, upsert: true })
      }
      if (tx === undefined) return await database.run(DOING, () => write())
      await inCallersTransaction(database, tx, DOING, write, { id: _id })
      noteChange(tx)
    },
    erase: (scopeStart, dryRun) =>
      database.run(DOING, async () => {
        // A part is followed by a comma, or ends the list.
        const filter = { scope: { $gte: `${scopeStart},`, $lte: `${scopeStart}]` } }
        return (dryRun ? (await find(filter, 1)).length : (await tenants().deleteMany(filter)).deletedCount) > 0
      }),
    async purge({ graceMs, limit }) {
      const isOld = { turnAtMs: { $lt: Number(await database.now()) - graceMs } }
      return await database.run(DOING, async () => {
        const $in = (await find({ ...TURNS, ...isOld }, limit)).map(({ _id }) => _id)
        return $in.length === 0 ? 0 : (await tenants().deleteMany({ _id: { $in }, ...isOld })).deletedCount
      })
    },
  }
}

type ScopeUse = ScopeRate & { readonly concurrency: number }
type OfKind = Pick<ControlDocument, 'name' | 'perScope' | 'scopeEveryMs' | 'hasTenants'>

/** The numbers and turns of the scopes that one claim meets. A kind without a rate for scopes or a tenant's own limit reads nothing. */
export class TenantUse {
  /** The scopes that the claim has found waiting for their rate. */
  readonly waiting: Set<string> = new Set()
  readonly isUsed: boolean
  readonly #database: MongoDatabase
  readonly #kind: OfKind
  readonly #nowMs: number
  readonly #read = new Map<string, Omit<Partial<TenantDocument>, '_id'>>()
  /** By scope, the jobs for which this claim has taken a turn. */
  readonly #paid = new Map<string, readonly string[]>()

  constructor(database: MongoDatabase, kind: OfKind, now: Date) {
    this.#database = database
    this.#kind = kind
    this.#nowMs = Number(now)
    this.isUsed = Boolean(kind.perScope && (kind.hasTenants ?? kind.scopeEveryMs))
  }

  async read(scopes: readonly string[]): Promise<void> {
    const unread = this.isUsed ? [...new Set(scopes)].filter((scope) => !this.#read.has(scope)) : []
    if (unread.length === 0) return
    const $in = unread.flatMap((scope) => [idOf('limit', this.#kind.name, scope), idOf('turn', this.#kind.name, scope)])
    for (const scope of unread) this.#read.set(scope, {})
    await this.#find({ $in })
  }

  /** Reads all scopes of the kind, and returns them. */
  async readAll(): Promise<string[]> {
    for (const part of this.isUsed ? (['limit', 'turn'] as const) : []) {
      const start = idOf(part, this.#kind.name, '')
      await this.#find({ $gt: start, $lt: `${start}~` })
    }
    return [...this.#read.keys()]
  }

  readonly of = (scope: string): ScopeUse => {
    const {
      concurrency = this.#kind.perScope ?? 0,
      everyMs = this.#kind.scopeEveryMs ?? undefined,
      turnAtMs,
    } = this.#read.get(scope) ?? {}
    return { concurrency, everyMs, turnAtMs }
  }

  turnInMs(scope: string): number {
    return turnInMs(this.of(scope), this.#nowMs)
  }

  /** Takes the turns that these jobs need. Returns the jobs without those whose turn another claim has taken. */
  async pay<Job extends Pick<JobDocument, '_id' | 'scope' | 'job'>>(jobs: readonly Job[]): Promise<Job[]> {
    const unpaid = jobs.filter(({ scope, job }) => this.of(scope).everyMs !== undefined && needsTurn(job))
    await Promise.all(
      Array.from(
        Map.groupBy(unpaid, ({ scope }) => scope),
        ([scope, own]) => this.#store(scope, [...(this.#paid.get(scope) ?? []), ...own.map(({ _id }) => _id)]),
      ),
    )
    return jobs.filter((job) => !unpaid.includes(job) || this.#hasPaid(job))
  }

  #hasPaid({ _id, scope }: Pick<JobDocument, '_id' | 'scope'>): boolean {
    return this.#paid.get(scope)?.includes(_id) === true
  }

  /** Returns the turns of all other jobs. */
  async keepOnly(ids: readonly string[]): Promise<void> {
    for (const [scope, paid] of this.#paid) {
      const kept = paid.filter((id) => ids.includes(id))
      if (kept.length < paid.length) await this.#store(scope, kept)
    }
  }

  /** A compare-and-set, because the next claim may read the turn before this one has written it. */
  async #store(scope: string, paid: readonly string[]): Promise<void> {
    const database = this.#database
    const after = (turns: number) => lastTurnAfter(this.of(scope), turns, this.#nowMs)
    const known = after(this.#paid.get(scope)?.length ?? 0)
    const turnAtMs = { $cond: [{ $eq: [{ $ifNull: ['$turnAtMs', known] }, known] }, after(paid.length), '$turnAtMs'] }
    const update = [{ $set: { ...literals({ format: TENANT_FORMAT, scope }), turnAtMs } }]
    const { matchedCount, modifiedCount } = await database.run(DOING, () =>
      database.collection(TENANTS).updateOne({ _id: idOf('turn', this.#kind.name, scope) }, update, { upsert: true }),
    )
    if (modifiedCount === matchedCount) this.#paid.set(scope, paid)
  }

  async #find(_id: Document): Promise<void> {
    const database = this.#database
    for (const found of await database.run(DOING, () => database.collection(TENANTS).find({ _id }).toArray())) {
      refuseNewerFormat('The limit of a tenant', found, TENANT_FORMAT)
      this.#read.set(found.scope, { ...this.#read.get(found.scope), ...found })
    }
  }
}
