/**
 * Running parts: the registry of the parts of one `createOnce` that are running, for `once.close`, `once.health` and the maintenance
 * timers.
 *
 * It holds a part only from its `start` to the end of its `stop`, so a stopped part can be collected.
 *
 * @module
 */

import { detached } from './detach-async-context.ts'
import { isBuild } from './next-build.ts'
import { bounded } from './waiting.ts'

export type PartKind = 'schedule' | 'consumer' | 'listeners' | 'worker' | 'relay'
export type PartState = 'starting' | 'running' | 'storeUnavailable' | 'disconnected' | 'stopping'

/** Facts that a part gives about itself. */
export interface PartFacts {
  readonly kind: PartKind
  /** The name of a schedule, a consumer or a relay's broker; or a worker's kinds or the listeners, joined by commas. */
  readonly name: string
  readonly stopTimeoutMs?: number | undefined
  /** The state in the part's own `health`, without input or output. */
  readonly ownState?: () => string | undefined
  /** Of listeners: the names of their consumers, and of the kinds of their jobs. */
  readonly handlers?: { readonly consumers: readonly string[]; readonly kinds: readonly string[] }
  /** Of listeners: stops their handlers, but not their relay. */
  readonly stopHandlers?: () => Promise<unknown>
  /** Of a consumer: asks its broker. */
  readonly depth?: (signal?: AbortSignal) => Promise<Depth>
  /** Of a consumer: the name of its source. */
  readonly queue?: string
  /** Of a consumer: the queues, or groups on topics, whose messages no consumer of another name may take. */
  readonly places?: readonly string[]
  /** Of a consumer: the kind of its broker, and its id if the source has one. */
  readonly broker?: string | undefined
  /** Of a consumer: a value that only sources on the same broker share, if its source has one. */
  readonly client?: unknown
  /** Of a consumer: whether its source is a log, in which each reader has its own position. */
  readonly isLog?: boolean | undefined
  /** Of a consumer: the deliveries that it holds. */
  readonly unacknowledged?: () => number
}

/** The counts of the broker contract, which neither this layer nor a store may import. */
export type Depth = {
  readonly [Count in 'ready' | 'unacknowledged' | 'consumers' | 'lag' | 'stalledMs' | 'unreadTopics' | 'deadLetters']?:
    | number
    | undefined
}

export interface RunningPart extends PartFacts {
  state(): PartState
  stop(): Promise<void>
  /** Resolves when `start` has returned or failed. */
  readonly begun?: Promise<void>
  readonly part?: Startable
}

interface Startable {
  start: (...given: never[]) => Promise<void>
  stop: (...given: never[]) => Promise<void>
  drain?(signal: AbortSignal): Promise<void>
  /** Of listeners. */
  readonly relay?: Startable
}

interface Entry extends RunningPart {
  phase: 'starting' | 'running' | 'stopping'
  begun?: Promise<void>
  /** The hooks of the last stop, for which a second `stop` waits too. */
  ended?: Promise<void>
}

type Hook = () => unknown

const HOOKS_MS = 2_000

export class Registry {
  /** For each running worker, also that of a listener: the versions of its kinds. */
  readonly workers: Set<() => readonly { readonly name: string; readonly versions: readonly number[] }[]> = new Set()
  /** By kind, in the order of their definitions: the name of its limit, and the numbers of a shared one as text. */
  readonly limits: Map<string, { readonly name: string; readonly numbers: string | undefined }> = new Map()
  /** By kind, the version whose handler is known to register a compensation before its first step. */
  readonly compensatingEarly: Map<string, number> = new Map()
  readonly #parts: Set<Entry> = new Set()
  /** The parts whose start has succeeded. */
  readonly #started: Set<Entry> = new Set()
  readonly #onFirstLoop: Hook[] = []
  readonly #onLastStop: Hook[] = []
  /** undefined after they were called. */
  #onClose: Hook[] | undefined = []
  #isClosing = false

  get parts(): readonly RunningPart[] {
    return [...this.#parts]
  }

  get isClosing(): boolean {
    return this.#isClosing
  }

  /** Calls `hook` whenever a part has started while no other runs, and at once if one runs now. */
  onFirstLoop(hook: Hook): void {
    this.#onFirstLoop.push(hook)
    if (this.#started.size > 0 && !this.#isClosing) void call([hook])
  }

  /** The `stop` of the last running part waits for `hook`, because programs end their pool next. */
  onLastStop(hook: Hook): void {
    this.#onLastStop.push(hook)
  }

  /** `once.close` waits for `hook` after all parts have stopped. */
  onClose(hook: Hook): void {
    if (this.#onClose === undefined) void call([hook])
    else this.#onClose.push(hook)
  }

  /** Replaces `start` and `stop` of `part` with functions that also keep its entry. */
  follow<Part extends Startable>(part: Part, facts: PartFacts): Part {
    const { start, stop } = part
    let entry: Entry | undefined
    part.start = async (...given) => {
      if (this.#isClosing) throw new TypeError(`once.close() was called, so the ${facts.kind} cannot start`)
      // A build would take real jobs and messages, and be killed while it holds them.
      if (isBuild()) return
      const starting = start(...given)
      // A relay can start again while it stops.
      const own = entry === undefined || entry.phase === 'stopping' ? entryOf(facts, part) : entry
      entry = own
      own.begun = Promise.allSettled([own.begun, starting]).then(() => {})
      // A second `start` is refused, and the first one continues.
      const isFirst = !this.#parts.has(own)
      this.#parts.add(own)
      try {
        await starting
      } catch (error) {
        if (isFirst && own.phase === 'starting') this.#parts.delete(own)
        throw error
      }
      if (own.phase === 'starting') this.#hasStarted(own)
    }
    part.stop = async (...given) => {
      const own = entry
      // Such an argument is refused, and the part continues.
      if (own === undefined || (typeof given[0] === 'object' && given[0] !== null)) return await stop(...given)
      own.phase = 'stopping'
      await stop(...given)
      if (this.#started.delete(own) && this.#started.size === 0) own.ended = waitFor(this.#onLastStop)
      this.#parts.delete(own)
      await own.ended
    }
    return part
  }

  /** From now on no part starts. */
  beginClose(): void {
    this.#isClosing = true
  }

  async endClose(): Promise<void> {
    const hooks = this.#onClose ?? []
    this.#onClose = undefined
    await waitFor(hooks)
  }

  #hasStarted(entry: Entry): void {
    entry.phase = 'running'
    this.#parts.add(entry)
    this.#started.add(entry)
    if (this.#started.size === 1 && !this.#isClosing) void call(this.#onFirstLoop)
  }
}

function entryOf(facts: PartFacts, part: Startable): Entry {
  return { ...facts, part, phase: 'starting', state, stop: () => part.stop() }
}

function state(this: Entry): PartState {
  const own = this.phase === 'stopping' ? undefined : this.ownState?.()
  if (own === 'paused' || own === 'storeUnavailable') return 'storeUnavailable'
  return own === 'disconnected' ? own : this.phase
}

/** Ignores their errors. They must not keep the context of the request that started or stopped a part. */
function call(hooks: readonly Hook[]): Promise<unknown> {
  return detached(() => Promise.allSettled(hooks.map(async (hook) => await hook())))
}

async function waitFor(hooks: readonly Hook[]): Promise<void> {
  if (hooks.length > 0) await bounded(call(hooks), HOOKS_MS)
}
