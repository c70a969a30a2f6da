/**
 * Key use: whether a `keyed` call sends its key. If it has not even read the key, the provider cannot recognise a repeat. (I10)
 *
 * The owner that made an attempt has seen that. After a crash, the next owner has only the step's evidence and the call's source.
 *
 * @module
 */

import { soon } from '../../shared/fake-timer-safe-waits.ts'
import type { Reporter } from '../../shared/reporter.ts'
import type { CallContext } from './options.ts'

/** A parameter list without parentheses, texts or comments in it, or the single parameter of an arrow function. */
const PARAMETERS = /^(?:async\s+)?[\w$]+\s*=>|^[\w$\s*]*\(([^()'"`/]*)\)/
const MAY_READ = /idempotencyKey|\barguments\b|\[native code\]/
const INNERMOST_PATTERN = /\{[^{}[\]]*\}|\[[^{}[\]]*\]/

/** True only if the source proves it. */
export function cannotReadKey(call: unknown): boolean {
  const source = Function.prototype.toString.call(call)
  const head = MAY_READ.test(source) ? null : PARAMETERS.exec(source)
  if (head === null) return false
  let list = head[1] ?? ''
  if (/\.\.\.|\]\s*:/.test(list)) return false
  while (INNERMOST_PATTERN.test(list)) list = list.replace(INNERMOST_PATTERN, '')
  const [, second = '', third = ''] = list.split(',')
  // Its default may be the context.
  if (third.trim() !== '') return false
  const context = /^\s*([^\s=]+)/.exec(second)?.[1]
  if (context === undefined) return true
  const [, ...afterUses] = source.slice(head[0].length).split(context)
  return afterUses.every((rest) => /^\??\.(?:signal|attempt)\b/.test(rest))
}

/** For each `once`, the effects whose last attempt has read its key. */
const readers = /* @__PURE__ */ new WeakMap<Reporter, Set<string>>()
/** Names can contain ids. */
const READERS_MAX = 1_000

/**
 * Watches one attempt. If the call goes on to other work with its key unread, that is stored while it runs, and withdrawn if it reads
 * the key after all. An effect that has read its key last time is spared these writes.
 */
export class KeyWatch {
  readonly #known: Set<string>
  readonly #effect: string
  readonly #store: (isUnread: boolean) => Promise<unknown>
  #isRead = false
  #writes: Promise<unknown> | undefined
  #hasEnded = false

  constructor(reporter: Reporter, effect: string, store: (isUnread: boolean) => Promise<unknown>) {
    this.#known = readers.get(reporter) ?? new Set()
    readers.set(reporter, this.#known)
    this.#effect = effect
    this.#store = store
  }

  get isRead(): boolean {
    return this.#isRead
  }

  /** The context for the call, which is about to start. */
  watched({ idempotencyKey, attempt, signal }: CallContext): CallContext {
    if (!this.#known.has(this.#effect)) soon(() => this.#storeUnread())
    const read = () => this.#read()
    return {
      get idempotencyKey() {
        read()
        return idempotencyKey
      },
      attempt,
      signal,
    }
  }

  /** @returns the writes that are still under way. If they fail, so does the next write of the effect. */
  end(): Promise<unknown> | undefined {
    this.#hasEnded = true
    if (!this.#isRead) this.#known.delete(this.#effect)
    else if (this.#known.size < READERS_MAX) this.#known.add(this.#effect)
    return this.#writes
  }

  #storeUnread(): void {
    if (!this.#isRead && !this.#hasEnded) this.#writes = this.#store(true).catch(ignore)
  }

  #read(): void {
    if (this.#isRead || this.#hasEnded) return
    this.#isRead = true
    this.#writes &&= this.#writes.then(() => this.#store(false)).catch(ignore)
  }
}

function ignore(): void {}
