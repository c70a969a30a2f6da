/** The application of a case, written as a user would write it. Its handlers write facts into the history. */

import { routeByTopic } from '../../../src/adapters/brokers/index.ts'
import type { LiveMessageContext } from '../../../src/domain/inbox/options.ts'
import type { JobMessage } from '../../../src/domain/listener/options.ts'
import {
  createOnce,
  type EncryptionKeys,
  found,
  isOnceError,
  type LiveInboxOptions,
  type LiveOnce,
  type LiveOp,
  notApplied,
  rejected,
  stillUnknown,
} from '../../../src/index.ts'
import type { MemoryBroker } from '../../../tools/memory/broker/index.ts'
import type { MemoryStore, MemoryTx } from '../../../tools/memory/store/index.ts'
import { remoteBroker, remoteSource } from './broker.ts'
import type { Case, Planned, Step } from './case.ts'
import { subscribe } from './counts.ts'
import { AUDIT, type Body, eventOf, type History } from './history.ts'
import { HANDLER_FAILS, Host } from './host.ts'
import type { Life } from './network.ts'
import { RETRY_MS, Stamps } from './stamps.ts'
import { remoteStore } from './store.ts'

/** The servers and records that outlive a process. */
export interface World {
  readonly played: Case
  readonly store: MemoryStore
  readonly broker: MemoryBroker
  readonly history: History
  /** Runs of each handler for each message or job. */
  readonly runs: Map<string, number>
  /** The jobs whose call a person has guessed. With a person, `reconcile` knows only these. */
  readonly guessed: Set<string>
}

export interface Part {
  start(): Promise<unknown>
  stop(): Promise<unknown>
  isRunningJob?(): boolean
}

export const QUEUE = 'billing'
export const KEYS: EncryptionKeys = { current: 'k', keys: { k: new Uint8Array(32).fill(7) } }
const HOST_PREFETCH = 20
/** A longer call may outlast its lease. Its answer then continues a job that seemed to wait for a person. */
const SLOW_CALL_MS = 300
/** Longer than the slowest call of the network. */
const SETTLE_AFTER_MS = 5_000

export class Application {
  readonly #world: World
  readonly #life: Life
  readonly #once: LiveOnce<MemoryTx>
  readonly #kind
  readonly #trip
  readonly #stamps: Stamps

  constructor(world: World, life: Life) {
    const { lanes, encryption } = world.played
    this.#world = world
    this.#life = life
    this.#once = createOnce({
      store: remoteStore(world.store, life),
      outbox: { lanes },
      quiet: true,
      ...(encryption && { encryption: KEYS, secrets: KEYS }),
    })
    subscribe(this.#once, life, world.history)
    this.#kind = this.#defineKind()
    this.#trip = this.#defineTrip()
    this.#stamps = new Stamps(this.#once, world.played, world.history, life, this.#behave.bind(this))
  }

  /** The loops of one process. */
  parts(isFirst: boolean): Part[] {
    const { consumer, competing, listeners, jobs, relay, burstMax, routes, steps } = this.#world.played
    const remote = () => ({ ...remoteBroker(this.#world.broker, this.#life, this.#world.history), burstMax })
    const broker = routes ? routeByTopic({ mail: remote() }, remote()) : remote()
    const parts: Part[] = [listeners === undefined ? this.#once.relay({ ...relay, broker }) : this.#listeners(broker)]
    if (consumer !== undefined && (isFirst || competing)) parts.push(...this.#readers(consumer))
    const hasStamps = steps.some((step) => step.act === 'send' && step.stamps !== undefined)
    const kinds = [this.#kind, this.#trip, ...(hasStamps ? this.#stamps.kinds : [])]
    if (jobs !== undefined) {
      const worker = this.#once.worker({ kinds, concurrency: jobs.concurrency, stopTimeoutMs: jobs.stopTimeoutMs })
      const isRunningJob = () => worker.health().running > 0
      parts.push({ start: () => worker.start(), stop: () => worker.stop(), isRunningJob })
    }
    return parts
  }

  /** A caller that repeats its request until it has an outcome. */
  async send(key: string, { messages, job, joins, ...step }: Extract<Step, { act: 'send' }>): Promise<void> {
    const { history, played } = this.#world
    const stamps = played.jobs && step.stamps
    for (;;) {
      try {
        await this.#once.transaction({ scope: 'orders', key, payload: null }, async (context) => {
          history.write(context.tx, { kind: 'operation', key })
          for (const message of messages) await history.add(context, message)
          if (stamps && joins) await this.#stamps.startJoined(key, stamps)
          if (job === undefined || played.jobs === undefined) return
          history.write(context.tx, { kind: 'started', job: key })
          await this.#kind.startIn(context.tx, { scope: 'jobs', key, payload: { id: key, topic: 'job', body: job } })
        })
        history.confirmed.push(key)
        if (stamps && !joins) await this.#stamps.startAlone(key, stamps)
        if (stamps) await this.#stamps.follow(key, stamps)
        const { cancelsAfterMs } = played.jobs ?? {}
        if (job !== undefined && cancelsAfterMs !== undefined) await this.#cancelTrip(key, cancelsAfterMs)
        return
      } catch (error) {
        if (!isOnceError(error) || !error.retryable) throw error
        await this.#life.network.clock.sleep(RETRY_MS)
      }
    }
  }

  async #cancelTrip(key: string, afterMs: number): Promise<void> {
    const { clock } = this.#life.network
    const trip = { scope: 'trips', key, payload: null }
    while ((await this.#trip.start(trip).catch(() => undefined)) === undefined) await clock.sleep(RETRY_MS)
    for (let waitMs = afterMs; !this.#world.history.cancels.has(key); waitMs = RETRY_MS) {
      await clock.sleep(waitMs)
      const answer = await this.#trip.cancel(trip).catch(() => 'busy')
      if (answer !== 'busy') this.#world.history.cancels.set(key, answer)
    }
  }

  #defineTrip() {
    return this.#once.define('trip', {
      leaseMs: this.#world.played.jobs?.leaseMs,
      handler: async (op) => {
        this.#noteJob(op)
        const effect = (name: string) =>
          op.effect(name, {
            delivery: 'keyed',
            keyLifetimeMs: null,
            request: 0,
            call: (request, { idempotencyKey }) => this.#callProvider(`${op.key} ${name}`, idempotencyKey, request),
          })
        await effect('fare')
        op.onRejected('fare-back', () => effect('fare-back'))
        await op.transaction('ticket', () => this.#life.network.clock.sleep(RETRY_MS))
      },
    })
  }

  /** The consumer, the loop around an inbox of the same name, or both. */
  #readers({ prefetch, stopTimeoutMs, ...options }: NonNullable<Case['consumer']>): Part[] {
    const { broker, history, played } = this.#world
    const { host } = played
    const source = remoteSource(broker.source(QUEUE), this.#life)
    const common: LiveInboxOptions<MemoryTx> = {
      ...options,
      name: QUEUE,
      ...this.#handling(QUEUE, options.batchMax),
    }
    const consumer = () => this.#once.consumer({ ...common, source, prefetch, stopTimeoutMs })
    if (host === undefined) return [consumer()]
    const inbox = this.#once.inbox({ ...common, whenFailed: host.whenFailed })
    const settings = { ...host, prefetch: prefetch ?? HOST_PREFETCH, drainMs: options.pollMs ?? RETRY_MS }
    return [new Host(inbox, source, this.#life, history, settings), ...(host.beside ? [consumer()] : [])]
  }

  #listeners(broker: ReturnType<typeof remoteBroker>): Part {
    const { listeners, relay, jobs, brokerTopics } = this.#world.played
    const { withoutBroker, batchMax, ...options } = listeners ?? {}
    const handling = { ...this.#handling(AUDIT, batchMax), ...(batchMax && { batchMax }) }
    const listening = () =>
      this.#once.listen(
        {
          audit: { ...options, topics: ['order', 'mail'], ...handling },
          ...(jobs && { mail: { ...options, topics: ['mail'], job: this.#kind } }),
        },
        { relay, broker: withoutBroker ? null : broker, brokerTopics: brokerTopics ? ['order', 'mail'] : [] },
      )
    let started: ReturnType<typeof listening> | undefined
    return {
      start() {
        started = listening()
        return started
      },
      stop: async () => await (await started?.catch(() => undefined))?.stop(),
    }
  }

  #handling(by: string, batchMax: number | undefined): Pick<LiveInboxOptions<MemoryTx>, 'handle' | 'handleBatch'> {
    const { history } = this.#world
    const handleBatch: LiveInboxOptions<MemoryTx>['handleBatch'] = async ({ messages, tx, outbox }) => {
      if (by === AUDIT && messages.length > 1) history.reach('a listener handles several events in one batch')
      for (const message of messages) this.#noteStart(by, message)
      for (const message of messages) await this.#apply(by, { tx, outbox, message })
    }
    if (batchMax !== undefined) return { handleBatch }
    return {
      handle: (one) => {
        this.#noteStart(by, one.message)
        return this.#apply(by, one)
      },
    }
  }

  #noteStart(by: string, { body, attempt }: LiveMessageContext<MemoryTx>['message']): void {
    if (by === AUDIT && !this.#life.isDead) this.#world.history.started(eventOf((body as Body).number), attempt)
  }

  async #apply(by: string, context: Pick<LiveMessageContext<MemoryTx>, 'tx' | 'outbox' | 'message'>): Promise<void> {
    const { history } = this.#world
    const body = context.message.body as Body
    history.write(context.tx, { kind: 'applied', by, body })
    this.#life.network.note(`${this.#life.name} ${by} handles m${body.number}`)
    if (by === QUEUE && body.leadsTo !== undefined) await history.add(context, { key: body.leadsTo })
    await this.#behave(`${by} ${body.number}`, body)
  }

  #defineKind() {
    const { history, played, guessed } = this.#world
    const { leaseMs, kindConcurrency, delivery = 'keyed', compensates } = played.jobs ?? {}
    return this.#once.define('charge', {
      leaseMs,
      concurrency: kindConcurrency,
      handler: async (op, { id: job, body }: JobMessage) => {
        this.#noteJob(op)
        await op.transaction('reserve', ({ tx }) => history.write(tx, { kind: 'step', job, step: 'reserve' }))
        await op.effect('charge', {
          delivery,
          facts: { reference: job },
          request: await op.memo('amount', () => history.next()),
          call: (request, { idempotencyKey }) => this.#callProvider(job, idempotencyKey, request),
          ...(delivery === 'keyed' && { keyLifetimeMs: null }),
          ...(delivery === 'reconciled' && {
            settleAfterMs: SETTLE_AFTER_MS,
            ...(played.person && { patienceMs: 0 }),
            reconcile() {
              if (played.person && !guessed.has(op.id)) return stillUnknown()
              return history.calls.some((call) => call.job === job) ? found(true) : notApplied()
            },
          }),
        })
        await op.transaction('book', async (context) => {
          history.write(context.tx, { kind: 'step', job, step: 'book' })
          await history.add(context, { key: (body as Planned).key })
          await this.#behave(job, body as Planned)
        })
        return compensates && (await this.#shipOrReject(op, job, body as Planned))
      },
    })
  }

  #noteJob({ id, attempt, fence }: LiveOp<MemoryTx>): void {
    if (!this.#life.isDead) this.#world.history.started(id, attempt, fence)
  }

  /** The decision changes between attempts, as one that depends on the time would. */
  async #shipOrReject(op: LiveOp<MemoryTx>, job: string, planned: Planned) {
    const step = (name: string) =>
      op.transaction(name, async ({ tx }) => {
        this.#world.history.write(tx, { kind: 'step', job, step: name })
        await this.#behave(`${job} ${name}`, planned)
      })
    op.onRejected('release', () => step('release'))
    op.onRejected('refund', () =>
      op.effect('refund', {
        delivery: 'keyed',
        keyLifetimeMs: null,
        request: 0,
        call: (request, { idempotencyKey }) => this.#callProvider(`${job} refund`, idempotencyKey, request),
      }),
    )
    return op.fence % 2n === 1n ? rejected('sold out') : await step('ship')
  }

  async #callProvider(job: string, key: string, request: number): Promise<boolean> {
    const { network, isDead } = this.#life
    if (isDead) await new Promise(() => {})
    const { call, fault, thereMs, backMs } = network.fate(this.#life, 'provider', [
      'slowCall',
      'slowAnswer',
      'lostCall',
      'lostAnswer',
      'crash',
    ])
    if (thereMs + backMs > SLOW_CALL_MS) network.expectWork(thereMs + backMs + SETTLE_AFTER_MS)
    await network.clock.sleep(thereMs)
    network.note(`${call} ${job} ${fault ?? ''}`)
    if (fault !== 'lostCall') this.#world.history.calls.push({ job, key, request })
    await network.clock.sleep(backMs)
    if (fault === 'lostCall' || fault === 'lostAnswer') throw Object.assign(new Error('reset'), { code: 'ECONNRESET' })
    return true
  }

  async #behave(subject: string, { failures = 0, takesMs, crashes }: Planned): Promise<void> {
    const run = (this.#world.runs.get(subject) ?? 0) + 1
    this.#world.runs.set(subject, run)
    if (run === 1 && takesMs !== undefined) await this.#life.network.clock.sleep(takesMs)
    if (run === 1 && crashes) this.#life.onCrash?.()
    if (run <= failures) throw new Error(HANDLER_FAILS)
  }
}
