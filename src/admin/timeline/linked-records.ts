/**
 * Linked records: the operations and messages that belong together, by the links of ../../domain/transaction/links.ts.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { identify } from '../../domain/operation/identity.ts'
import { SHARED_ID_CHARS } from '../../domain/outbox/message.ts'
import { marksOf, operationMark } from '../../domain/stored/causes.ts'
import { isRunOf, runIdsOf } from '../../domain/stored/runs-per-key.ts'
import { needsPerson } from '../inspection/children.ts'
import { UUID } from '../reference.ts'
import type { Entries } from './entry.ts'
import { type LinkedOperation, nounWithId, readLinkedOperation } from './linked-operation.ts'
import { type MessageEntries, messageEntries } from './message-entries.ts'

export type RecordReference = { readonly id: string } | { readonly messageId: string }

/** How many starters are followed back from the named operation. */
export const STARTERS_MAX = 10
/** Read from the first starter on. The named operation, its starters and its relatives come on top. */
export const OPERATIONS_MAX = 25
export const MESSAGES_MAX = 40

export class LinkedRecords {
  /** Starters come before their jobs. */
  readonly operations: Map<string, LinkedOperation> = new Map()
  readonly messageIds: Set<string> = new Set()
  readonly messages: MessageEntries[] = []
  /** A limit has left something out. */
  isCut = false
  readonly #engine: Engine<unknown>
  readonly #read = new Map<string, LinkedOperation | undefined>()

  constructor(engine: Engine<unknown>) {
    this.#engine = engine
  }

  /** Returns the first starter. */
  async gather(named: RecordReference): Promise<RecordReference> {
    const path = [named]
    let first = named
    for (let starter = await this.#starterOf(named); starter !== undefined; starter = await this.#starterOf(first)) {
      this.isCut = path.length > STARTERS_MAX
      if (this.isCut) break
      path.unshift((first = starter))
    }
    for (const one of path) {
      for (let level = await this.#add([one]); level.length > 0;) level = await this.#add(this.#withinLimits(level))
    }
    const own = 'id' in named ? this.operations.get(named.id) : undefined
    if (own !== undefined) await this.#add(followedOf(own))
    this.#tellApart()
    return first
  }

  /** Adds operations to which no link leads. */
  async include(ids: readonly string[]): Promise<void> {
    const missing = ids.filter((id) => !this.operations.has(id))
    this.isCut ||= missing.length > OPERATIONS_MAX
    await this.#add(missing.slice(0, OPERATIONS_MAX).map((id) => ({ id })))
    this.#tellApart()
  }

  /** Whether the operation was looked for, and does not exist. */
  lacks(id: string): boolean {
    return this.#read.has(id) && this.#read.get(id) === undefined
  }

  /** Jobs of one kind would otherwise have the same sentences. */
  #tellApart(): void {
    const all = [...this.operations.values()]
    for (const one of all) {
      if (all.some((other) => other !== one && other.noun === one.noun))
        this.operations.set(one.id, { ...one, noun: nounWithId(one) })
    }
  }

  async #operation(id: string): Promise<LinkedOperation | undefined> {
    if (!this.#read.has(id)) this.#read.set(id, await readLinkedOperation(this.#engine, id))
    return this.#read.get(id)
  }

  /** With `whenExists: 'latest'`, a link has the id of the key, and the starter's own run has another. */
  async #job(id: string, startedBy: string | undefined): Promise<LinkedOperation | undefined> {
    const operation = await this.#operation(id)
    if (startedBy === undefined || (operation !== undefined && isStartedBy(operation, startedBy))) return operation
    const run = await (await this.#engine.store.inspector?.())?.linking?.(startedBy, ...runIdsOf(id))
    return run === undefined ? undefined : await this.#operation(run)
  }

  async #starterOf(reference: RecordReference): Promise<RecordReference | undefined> {
    if ('messageId' in reference) {
      const { messageId } = reference
      if (!UUID.test(messageId)) return undefined
      const bound = (digit: string) =>
        messageId.slice(0, SHARED_ID_CHARS) + messageId.slice(SHARED_ID_CHARS).replace(/\w/g, digit)
      const id = await (await this.#engine.store.inspector?.())?.linking?.(messageId, bound('0'), bound('f'))
      return id !== undefined && (await this.#operation(id)) !== undefined ? { id } : undefined
    }
    const { startedBy, family, createdAtMs = 0 } = (await this.#operation(reference.id))?.lineage ?? {}
    const parent = family?.parent === undefined ? undefined : await this.#operation(family.parent)
    if (parent !== undefined && (parent.lineage.createdAtMs ?? 0) <= (family?.parentStartMs ?? createdAtMs))
      return { id: parent.id }
    if (startedBy === undefined) return undefined
    if (!UUID.test(startedBy)) return { messageId: JSON.parse(startedBy) as string }
    // The starter may have expired, and its key may now name other work.
    const starter = await this.#operation(startedBy)
    if (starter === undefined) return undefined
    const mayBeOwn = starter.omitted > 0 || starter.links.some(({ id }) => isRunOf(reference.id, id))
    return mayBeOwn ? { id: startedBy } : undefined
  }

  #withinLimits(given: readonly Linked[]): readonly Linked[] {
    const ids = new Set<string>()
    const level = given.filter((one) => !('id' in one) || (!ids.has(one.id) && ids.add(one.id)))
    const jobs = level.filter((one) => 'id' in one).slice(0, Math.max(0, OPERATIONS_MAX - this.operations.size))
    const events = level.filter((one) => 'messageId' in one).slice(0, Math.max(0, MESSAGES_MAX - this.messageIds.size))
    this.isCut ||= jobs.length + events.length < level.length
    return [...jobs, ...events]
  }

  /** Returns the jobs and events of those that are new. */
  async #add(level: readonly Linked[]): Promise<readonly Linked[]> {
    const next: Linked[] = []
    const jobs = level.flatMap((one) =>
      'id' in one && (one.startedBy !== undefined || !this.operations.has(one.id)) ? one : [],
    )
    for (const operation of await Promise.all(jobs.map(({ id, startedBy }) => this.#job(id, startedBy)))) {
      if (operation === undefined || this.operations.has(operation.id)) continue
      this.operations.set(operation.id, operation)
      next.unshift(...followedOf(operation))
      for (const { part, id } of operation.links)
        next.push(part === 'job' ? { id, startedBy: operation.id } : { messageId: id })
    }
    const ids = level.flatMap((one) => ('messageId' in one && !this.messageIds.has(one.messageId) ? one.messageId : []))
    if (ids.length === 0) return next
    for (const id of ids) this.messageIds.add(id)
    const found = await messageEntries(this.#engine, ids)
    this.messages.push(found)
    return [...next, ...listenerJobs(found)]
  }
}

/** With `startedBy`, a job belongs to the chain only if it names this starter. */
type Linked = RecordReference & { readonly startedBy?: string }

/** The job of a batch names only one starter, and has the others among its causes. A redriven run has those of its first. */
export function isStartedBy({ lineage }: LinkedOperation, starter: string): boolean {
  const { startedBy, family } = lineage
  return startedBy === starter || marksOf(family).includes(operationMark(starter))
}

/** These come before the links, which name only the first children. One that waits may have children that need a person. */
function followedOf({ relatives: { first }, rerun }: LinkedOperation): Linked[] {
  const waiting = first.filter(({ isChild, state }) => isChild && state === 'processing').slice(0, 1)
  const ids = [...first.filter((one) => needsPerson(one) || !one.isChild), ...waiting].map(({ id }) => id)
  return ids.concat(rerun ?? []).map((id) => ({ id }))
}

/** A mark stores no links, but the job of a listener has the message's id as its key. */
function listenerJobs({ entries }: Entries): readonly Linked[] {
  const ids = entries.flatMap(({ part, name = '', id }) =>
    part === 'delivery' && name.startsWith('listener:') && UUID.test(id) ? identify(name, id).id : [],
  )
  return [...new Set(ids)].map((id) => ({ id }))
}
