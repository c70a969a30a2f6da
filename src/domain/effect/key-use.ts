/**
 * Key use: whether a `keyed` call sends its key. If it has not read the key, or its requests lack it, the provider cannot recognise a
 * repeat. (I10)
 *
 * The owner that made an attempt has seen that. After a crash, the next owner has only the step's evidence and the call's source.
 *
 * @module
 */

import { detached } from '../../shared/detach-async-context.ts'
import { soon } from '../../shared/fake-timer-safe-waits.ts'
import type { Reporter } from '../../shared/reporter.ts'
import type { CallContext } from './options.ts'
import type { SoughtKey } from './sent-requests.ts'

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

/** For each `once`, the effects whose last attempt has used its key. */
const users = /* @__PURE__ */ new WeakMap<Reporter, Set<string>>()
/** Names can contain ids. */
const USERS_MAX = 1_000

interface Watched {
  /** Names the effect in this process. */
  readonly effect: string
  readonly key: string
  /** The application has chosen the key, so its call need not read it. */
  readonly isOwnKey: boolean
  readonly store: (isUnused: boolean) => Promise<unknown>
}

/**
 * Watches one attempt. If the call goes on with its key unread, or has sent a request without it, that is stored while it runs, and
 * withdrawn if it uses the key after all. An effect that has used its key last time is spared these writes.
 */
export class KeyWatch implements SoughtKey {
  readonly key: string
  readonly #known: Set<string>
  readonly #watched: Watched
  #isRead: boolean
  #isLacking = false
  #isStoredUnused = false
  #writes: Promise<unknown> | undefined
  #hasEnded = false

  constructor(reporter: Reporter, watched: Watched) {
    this.#known = users.getOrInsertComputed(reporter, () => new Set())
    this.#watched = watched
    this.key = watched.key
    this.#isRead = watched.isOwnKey
  }

  get isUsed(): boolean {
    return this.#isRead && !this.#isLacking
  }

  /** The context for the call, which is about to start. */
  watched({ idempotencyKey, attempt, signal }: CallContext): CallContext {
    if (!this.#known.has(this.#watched.effect)) soon(() => this.#storeChange())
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

  searched(lacksKey: boolean): void {
    if (this.#hasEnded || lacksKey === this.#isLacking) return
    this.#isLacking = lacksKey
    // A socket reports this, in the async context of whichever request has opened it.
    detached(() => this.#storeChange())
  }

  /** @returns the writes that are still under way. If they fail, so does the next write of the effect. */
  end(): Promise<unknown> | undefined {
    this.#hasEnded = true
    if (!this.isUsed) this.#known.delete(this.#watched.effect)
    else if (this.#known.size < USERS_MAX) this.#known.add(this.#watched.effect)
    return this.#writes
  }

  #read(): void {
    if (this.#isRead || this.#hasEnded) return
    this.#isRead = true
    this.#storeChange()
  }

  #storeChange(): void {
    const isUnused = !this.isUsed
    const isSpared = isUnused && this.#known.has(this.#watched.effect)
    if (this.#hasEnded || isSpared || isUnused === this.#isStoredUnused) return
    this.#isStoredUnused = isUnused
    const write = () => this.#watched.store(isUnused)
    this.#writes = (this.#writes?.then(write) ?? write()).catch(ignore)
  }
}

function ignore(): void {}
