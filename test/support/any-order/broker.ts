/**
 * The memory broker as one process sees it. Each publisher and subscription has a connection of its own, which keeps the order
 * of its packets and loses all that are on their way when it ends.
 */

import { ConditionWaiters } from '../../../src/contracts/broker/condition-waiters.ts'
import type {
  Broker,
  ConnectionState,
  Delivery,
  OutgoingMessage,
  Publisher,
  PublisherOptions,
  PublishResult,
  Source,
  Subscription,
  SubscriptionOptions,
} from '../../../src/contracts/broker/contract.ts'
import { type History, numberOf, type Publication } from './history.ts'
import type { Fault, Life } from './network.ts'

const TRANSPORT: readonly Fault[] = ['slowCall', 'slowAnswer', 'lostCall', 'lostAnswer', 'crash']
const PUBLISHING: readonly Fault[] = [...TRANSPORT, 'refused', 'refused', 'refused', 'returned', 'invalid', 'swallowed']
const RECONNECT_MS = 20

export function remoteBroker(real: Broker, life: Life, history: History): Broker {
  return { name: real.name, openPublisher: (options) => new RemotePublisher(real, life, history, options) }
}

export function remoteSource(real: Source, life: Life): Source {
  return {
    name: real.name,
    async subscribe(options) {
      const subscription = new RemoteSubscription(real, life, options)
      await subscription.connect()
      return subscription
    },
  }
}

abstract class Connection {
  state: ConnectionState = { kind: 'open' }
  protected readonly life: Life
  readonly #onState: PublisherOptions['onState']
  #arrivesAt = { there: 0, back: 0 }
  #isEnded = false
  readonly #end = () => this.end()

  constructor(life: Life, onState: PublisherOptions['onState']) {
    this.life = life
    this.#onState = onState
    life.connections.add(this.#end)
  }

  protected abstract lost(): void
  protected abstract connect(): Promise<void>

  protected send(way: 'there' | 'back', ms: number, arrive: () => void): void {
    const { clock } = this.life.network
    const packets = this.#arrivesAt
    packets[way] = Math.max(packets[way], clock.nowMs + ms)
    clock.after(packets[way] - clock.nowMs, () => {
      if (packets !== this.#arrivesAt || this.state.kind !== 'open') return
      if (this.#outageLeftMs() > 0) this.drop()
      else arrive()
    })
  }

  protected drop(): void {
    if (this.state.kind !== 'open') return
    const { network, name } = this.life
    network.note(`${name} loses a connection to the broker`)
    this.#become({ kind: 'closed', reason: 'the connection was lost' })
    network.clock.after(RECONNECT_MS + this.#outageLeftMs(), () => {
      if (this.#isEnded) return
      this.#become({ kind: 'open' })
      void this.connect()
    })
  }

  protected end(): void {
    this.#isEnded = true
    this.life.connections.delete(this.#end)
    this.state = { kind: 'closed', reason: 'closed by its user' }
    this.lost()
  }

  #become(state: ConnectionState): void {
    this.state = state
    this.#arrivesAt = { there: 0, back: 0 }
    if (state.kind === 'closed') this.lost()
    this.#onState?.(state)
  }

  #outageLeftMs(): number {
    return this.life.network.outageLeftMs('broker')
  }
}

class RemotePublisher extends Connection implements Publisher {
  readonly #real: Publisher
  readonly #history: History
  readonly #timeoutMs: number
  readonly #unanswered = new Set<(result: PublishResult) => void>()
  readonly #gate = new ConditionWaiters()

  constructor(real: Broker, life: Life, history: History, { publishTimeoutMs, onState }: PublisherOptions) {
    super(life, onState)
    this.#real = real.openPublisher({ publishTimeoutMs })
    this.#history = history
    this.#timeoutMs = publishTimeoutMs
  }

  publish(message: OutgoingMessage, settled: (result: PublishResult) => void): void {
    const { network, isDead } = this.life
    if (isDead) return
    if (this.state.kind !== 'open') return queueMicrotask(() => settled({ kind: 'disconnected', reason: 'closed' }))
    const { call, fault, thereMs, backMs } = network.fate(this.life, 'publish', PUBLISHING)
    const publication: Publication = { message, sentAt: this.#history.next(), answeredAt: Infinity }
    const subject = `${call} m${numberOf(message.id)}`
    const settle = (result: PublishResult) => {
      if (!this.#unanswered.delete(settle) || this.life.isDead) return
      network.note(`${subject} is answered: ${result.kind}`)
      publication.answeredAt = this.#history.next()
      publication.isConfirmed = result.kind === 'confirmed'
      settled(result)
      this.#gate.wake()
    }
    const answer = (result: PublishResult) => this.send('back', backMs + 1, () => settle(result))
    this.#history.publications.push(publication)
    this.#unanswered.add(settle)
    network.clock.after(this.#timeoutMs, () => settle({ kind: 'disconnected', reason: 'no confirm in time' }))
    this.send('there', thereMs, () => {
      network.note(`${subject} arrives ${fault ?? ''}`)
      if (fault === 'lostCall') return this.drop()
      if (fault === 'refused' || fault === 'returned' || fault === 'invalid' || fault === 'swallowed') {
        publication.refusal = fault
        return fault === 'swallowed' ? undefined : answer({ kind: fault, reason: call })
      }
      this.#history.queued.push(publication)
      this.#real.publish(message, fault === 'lostAnswer' ? () => this.drop() : answer)
    })
  }

  ready(signal: AbortSignal): Promise<void> {
    return this.#gate.until(() => this.state.kind === 'open', signal)
  }

  async close(): Promise<void> {
    await this.#gate.until(() => this.#unanswered.size === 0)
    this.end()
  }

  protected override async connect(): Promise<void> {
    this.#gate.wake()
  }

  protected override lost(): void {
    for (const settle of this.#unanswered) settle({ kind: 'disconnected', reason: 'the connection was lost' })
  }
}

class RemoteSubscription extends Connection implements Subscription {
  readonly #source: Source
  readonly #options: SubscriptionOptions
  readonly #unsettled = new Set<Delivery>()
  #real: Subscription | undefined
  #flow: 'resume' | 'pause' | 'stop' = 'resume'

  constructor(source: Source, life: Life, options: SubscriptionOptions) {
    super(life, options.onState)
    this.#source = source
    this.#options = options
  }

  override async connect(): Promise<void> {
    const { prefetch } = this.#options
    const onDelivery = (delivery: Delivery) => this.#deliver(delivery)
    if (this.life.isDead) return
    this.#real = await this.#source.subscribe({ prefetch, onDelivery }, new AbortController().signal)
    await this.#real[this.#flow]()
  }

  ack(deliveries: readonly Delivery[]): number {
    return this.#settle('ack', deliveries)
  }

  release(deliveries: readonly Delivery[]): number {
    return this.#settle('release', deliveries)
  }

  pause(): Promise<void> {
    return this.#turn('pause')
  }

  resume(): Promise<void> {
    return this.#turn('resume')
  }

  stop(): Promise<void> {
    return this.#turn('stop')
  }

  async close(): Promise<void> {
    this.#unsettled.clear()
    this.end()
  }

  protected override lost(): void {
    const deliveries = [...this.#unsettled]
    this.#unsettled.clear()
    void this.#real?.close()
    if (deliveries.length > 0 && !this.life.isDead) this.#options.onLost?.(deliveries)
  }

  #deliver(delivery: Delivery): void {
    const { network } = this.life
    const { call, fault, backMs } = network.fate(this.life, 'deliver', ['slowAnswer', 'lostAnswer'])
    this.send('back', backMs, () => {
      if (fault === 'lostAnswer') return this.drop()
      network.note(`${call} m${numberOf(delivery.messageId)}${delivery.redelivered ? ' again' : ''}`)
      this.#unsettled.add(delivery)
      this.#options.onDelivery(delivery)
    })
  }

  #settle(method: 'ack' | 'release', deliveries: readonly Delivery[]): number {
    const ours = deliveries.filter((delivery) => this.#unsettled.delete(delivery))
    if (ours.length === 0) return 0
    const { network } = this.life
    const { call, fault, thereMs } = network.fate(this.life, method, ['slowCall', 'lostCall'])
    this.send('there', thereMs, () => {
      if (fault === 'lostCall') return this.drop()
      network.note(`${call} ${ours.map(({ messageId }) => `m${numberOf(messageId)}`).join(' ')}`)
      this.#real?.[method](ours)
    })
    return ours.length
  }

  async #turn(flow: 'resume' | 'pause' | 'stop'): Promise<void> {
    if (this.#flow !== 'stop') this.#flow = flow
    await this.#real?.[flow]()
  }
}
