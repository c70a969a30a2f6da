/**
 * Late branches: code that has begun in an inner transaction, and outlives its rollback. (I6)
 *
 * An ORM gives its callback no async context, so only time tells a branch of that callback from the `catch` block around it. The
 * beginnings and ends of a work's transactions are numbered, and each promise and timer carries the last one that its code knows of:
 *
 * - Code that is woken by an answer in the transaction knows of the beginning. The `catch` block has waited since before that.
 * - The caller of the rollback knows of the end, and so does a waiting branch whose promise such code resolves.
 *
 * Code is late if its moment lies between the beginning and the end of a transaction that was rolled back.
 *
 * @module
 */

import { executionAsyncId, executionAsyncResource, triggerAsyncId } from 'node:async_hooks'
import { type SharedHook, sharedHook } from '../../patches/async-hook.ts'
import { backgroundPause, microtask, soon } from '../../shared/fake-timer-safe-waits.ts'
import { type WorkInTransaction, workInTransaction } from './current-work.ts'

/** How long the branches of a work with a rollback are followed after its end. */
const FOLLOW_MS = 60_000
const MOMENT = Symbol('moment')
type Resource = { [MOMENT]?: number }

/** Null if the runtime lacks it. */
let hook: SharedHook | null | undefined
/** One clock for all works, because a work inherits the moment of the code that has started it. */
let clock = 0
/** The transaction whose answer has started the microtasks that run now. */
let answering: Span | undefined
/** By async id, for the promises of this turn: the moment of the code that has resolved them. */
const resolvedAt = /* @__PURE__ */ new Map<number, number>()
let isHandingOver = false

class Branches {
  readonly moments: number[] = []
  readonly undone: Set<number> = new Set()

  next(): number {
    this.moments.push(++clock)
    return clock
  }

  hasLateCaller(): boolean {
    return this.undone.size > 0 && this.undone.has(callersMoment())
  }
}

/** The time of a transaction or savepoint. */
export class Span {
  readonly branches: Branches
  #from: number
  #to: number | undefined

  /** Undefined on a runtime without the hook, such as Cloudflare Workers. */
  static of(work: WorkInTransaction | undefined): Span | undefined {
    if (hook === undefined) hook = sharedHook({ init, promiseResolve })
    if (hook === null || work === undefined || work.afterEnd === null) return undefined
    return new Span((work.branches ??= follow(work)) as Branches)
  }

  private constructor(branches: Branches) {
    this.branches = branches
    this.#from = branches.next()
  }

  get moment(): number {
    return this.#to ?? this.#from
  }

  /** Call it in a turn that the answer to one of its statements has to itself. */
  answered(): void {
    wake(this)
  }

  /** Call it before the connection serves another transaction. */
  end(): number {
    return (this.#to ??= this.branches.next())
  }

  /** Call it in the turn of the code that asks for the rollback. */
  rollBack(): void {
    const to = this.end()
    const { moments, undone } = this.branches
    for (const moment of moments.slice(moments.lastIndexOf(this.#from))) if (moment < to) undone.add(moment)
    // All promises from before the hook share the resource with this id.
    if (executionAsyncId() !== 0) (executionAsyncResource() as Resource)[MOMENT] = Math.max(to, callersMoment())
  }

  /** A savepoint stays after a rollback to it. */
  rollBackAndStay(): void {
    this.rollBack()
    this.#from = this.end()
    this.#to = undefined
  }
}

/** For a callback that gets the present answer in a later turn. */
export function withAnswer(callback: () => void): () => void {
  const span = answering
  if (span === undefined) return callback
  return () => {
    wake(span)
    callback()
  }
}

/** Wakes code that has waited for its turn, and so learns nothing from the caller. */
export function handOver(resolve: () => void): void {
  isHandingOver = true
  resolve()
  isHandingOver = false
}

function wake(span: Span): void {
  answering = span
  // A tick that a microtask asks for runs after the last microtask.
  microtask(() => process.nextTick(() => void (answering = undefined)))
}

function callersMoment(): number {
  const own = (executionAsyncResource() as Resource)[MOMENT] ?? 0
  if (answering === undefined && resolvedAt.size === 0) return own
  const branches = workInTransaction()?.branches as Branches | undefined
  if (branches?.undone.has(own) === true) return Math.max(own, resolvedAt.get(triggerAsyncId()) ?? 0)
  return answering !== undefined && answering.branches === branches ? Math.max(own, answering.moment) : own
}

function init(_id: number, _type: string, _trigger: number, resource: Resource): void {
  const moment = callersMoment()
  if (moment > 0) resource[MOMENT] = moment
}

function promiseResolve(id: number): void {
  if (isHandingOver || !(workInTransaction()?.branches as Branches | undefined)?.undone.size) return
  const isFirst = resolvedAt.size === 0
  resolvedAt.set(id, callersMoment())
  if (isFirst) soon(() => resolvedAt.clear())
}

function follow(work: WorkInTransaction): Branches {
  const branches = new Branches()
  hook?.hold()
  const unfollow = () => hook?.release()
  const ended = () => (branches.undone.size === 0 ? unfollow() : void backgroundPause(FOLLOW_MS).then(unfollow))
  work.afterEnd = [...(work.afterEnd ?? []), ended]
  return branches
}
