/**
 * The list of unaccounted calls.
 *
 * @module
 */

import type { PartAct } from '../../../../contracts/store/admin-act.ts'
import type { UnaccountedEffect } from '../../../../contracts/store/effect/unaccounted-calls.ts'
import { entryAfter } from '../../../../contracts/store/rules/effect-resolution.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import { NOW } from '../connection/expressions.ts'
import type { MongoSession } from '../driver-types.ts'
import { audit } from '../schema/audit-log-documents.ts'
import { UNDO, undoDocument } from '../schema/undo-documents.ts'
import { JobRecords } from './document-access.ts'
import { type FormerCalls, UNACCOUNTED, UNACCOUNTED_FORMAT, type UnaccountedDocument } from './documents.ts'
import type { Read } from './rows.ts'
import { inAct } from './short-transactions.ts'

type Call = Pick<UnaccountedDocument, 'effect' | 'providerKey'> & { readonly life: string }

export class MongoUnaccounted {
  readonly #database: MongoDatabase

  constructor(database: MongoDatabase) {
    this.#database = database
  }

  async unaccounted(limit: number | undefined, filter: object = {}): Promise<readonly UnaccountedEffect[]> {
    const found = await this.#database.run('listing effects', () => this.#open(filter, limit))
    return found.map(({ operation: id, scope, effect, providerKey, applied, cause, foundAt, now }) => {
      return {
        id,
        scope,
        effect,
        providerKey,
        applied,
        ...(cause && { cause }),
        ageMs: now.getTime() - foundAt.getTime(),
      }
    })
  }

  accountFor(providerKey: string, { actor, reason, seen }: PartAct): Promise<'accounted' | 'notFound' | 'busy'> {
    return inAct(this.#database, 'accounting for an effect', async (session) => {
      if (await new JobRecords(this.#database).isStale(session, seen)) return 'busy'
      const open = await this.#open({ providerKey }, undefined, session)
      const [first] = open
      if (first === undefined) return 'notFound'
      const calls = open.map(({ _id }) => _id)
      await this.#close(session, providerKey, calls, first.now)
      const subject = `${first.operation}/${first.effect}`
      const detail = JSON.stringify({ providerKey, applied: first.applied })
      await audit(this.#database, session, [{ act: 'effect.account', subject, actor, reason, detail }])
      return 'accounted'
    })
  }

  /** Lists a call. `isNew`: the proof has said something new. */
  async note(
    session: MongoSession,
    call: Call & Pick<UnaccountedDocument, 'operation' | 'scope' | 'applied'>,
    now: Date,
    hasNewId: boolean,
  ): Promise<{ readonly isNew: boolean; readonly isOpen: boolean }> {
    const list = this.#database.collection(UNACCOUNTED)
    const _id = idOf(call)
    const known = await list.findOne({ _id }, { session })
    const isOpen = known?.accountedAt === null
    const entry = entryAfter(known === null ? undefined : { ...known, isOpen }, { ...call, hasNewId }, now)
    if (entry === undefined) return { isNew: false, isOpen }
    const { life: _life, ...fields } = call
    const document = { _id, format: UNACCOUNTED_FORMAT, ...fields, ...entry, accountedAt: null }
    await list.replaceOne({ _id }, document, { session, upsert: true })
    return { isNew: true, isOpen: true }
  }

  /** Takes a possible call off the list, because it is proven not to have been applied. False if none was listed. */
  async deny(session: MongoSession, call: Call, now: Date): Promise<boolean> {
    const [known] = await this.#open({ _id: idOf(call), applied: false }, 1, session)
    if (known !== undefined) await this.#close(session, call.providerKey, [known._id], now)
    return known !== undefined
  }

  async #open(filter: object, limit?: number, session?: MongoSession): Promise<Read<UnaccountedDocument>[]> {
    const pipeline = [
      { $match: { ...filter, accountedAt: null } },
      { $sort: { foundAt: 1 } },
      ...(limit === undefined ? [] : [{ $limit: limit }]),
      { $set: { now: NOW } },
    ]
    const list = this.#database.collection(UNACCOUNTED)
    const found = await list.aggregate<Read<UnaccountedDocument>>(pipeline, { session }).toArray()
    for (const one of found) refuseNewerFormat('An unaccounted call', one, UNACCOUNTED_FORMAT)
    return found
  }

  async #close(session: MongoSession, providerKey: string, calls: readonly string[], now: Date): Promise<void> {
    const list = this.#database.collection(UNACCOUNTED)
    await list.updateMany({ _id: { $in: calls } }, { $set: { accountedAt: now } }, { session })
    const former = undoDocument<FormerCalls>('effect.account', providerKey, { calls }, now)
    await this.#database.collection(UNDO).insertOne(former, { session })
  }
}

function idOf({ life, effect, providerKey }: Call): string {
  return JSON.stringify([life, effect, providerKey])
}
