/** Today's side of the programs that wrote the frozen databases. The newest data/write.mjs has the names and values used here. */
import { expect } from 'vitest'
import type { Store } from '../../src/contracts/store/store.ts'
import {
  type CallContext,
  createOnce,
  type LiveKind,
  type LiveOnce,
  type LiveOp,
  type ReceivedMessage,
} from '../../src/index.ts'
import { memory, memoryBroker } from '../../tools/testing/index.ts'

type Broker = ReturnType<typeof memoryBroker>
type Message = Parameters<ReturnType<Broker['queue']>['push']>[0]

/** A release's database, as if it had been written ten minutes ago. */
export interface Loaded {
  readonly store: Store<unknown>
  readonly once: LiveOnce<unknown>
  /** With `encryption` and `secrets`. */
  readonly sealed: LiveOnce<unknown>
  readonly writtenAt: Date
  stop(): Promise<unknown>
}

export const AGE_MS = 600_000
export const DAY_MS = 86_400_000
export const TOMBSTONES: readonly string[] = ['tombstone', 'tombstone-sealed']
export const ACT = { actor: 'ann', reason: 'corrected' }
export const PAID = { number: 17, charge: { id: 'ch_1' }, cents: 4200 }

export function shopOn(storeOf: () => unknown, writtenAt: Date): Loaded {
  const store = storeOf() as Store<unknown>
  const once = createOnce({ store, quiet: true })
  const sealed = createOnce({ store: storeOf() as Store<unknown>, encryption: keys(1), secrets: keys(2), quiet: true })
  return { store, once, sealed, writtenAt, stop: () => Promise.all([once.stop(), sealed.stop()]) }
}

export const scope = (): string => 'shop'

export function keys(byte: number): { current: string; keys: { a: Uint8Array } } {
  return { current: 'a', keys: { a: new Uint8Array(32).fill(byte) } }
}

export function named(key: string): { scope: string[]; key: string } {
  return { scope: ['shop', key], key: `key of ${key}` }
}

export function operation<Payload = null>(
  key: string,
  payload = null as Payload,
): ReturnType<typeof named> & { payload: Payload } {
  return { ...named(key), payload }
}

export function again(): never {
  throw new Error('it was done again')
}

export function post(path: string, key: string): Request {
  const headers = { 'content-type': 'application/json', 'idempotency-key': `"${key}"` }
  return new Request(`http://shop.test${path}`, { method: 'POST', headers, body: '{"cents":4200}' })
}

export async function drained(part: Record<'start' | 'drain' | 'stop', () => Promise<unknown>>): Promise<void> {
  await part.start()
  await part.drain()
  await part.stop()
}

interface StoredJob {
  readonly kind: LiveKind<unknown, unknown, unknown>
  /** Runs the job if it is due, and returns its state. */
  readonly work: () => Promise<string | undefined>
  readonly outcome: () => Promise<unknown>
}

/** The job whose kind and key have this name. */
export function jobOf(
  once: LiveOnce<unknown>,
  name: string,
  handler: (op: LiveOp<unknown>, payload: unknown) => unknown,
  options: object = {},
): StoredJob {
  const kind = once.define(name, { ...options, handler })
  const work = async () => {
    await drained(once.worker({ kinds: [kind] }))
    return (await once.admin.show(named(name)))?.state
  }
  return { kind, work, outcome: () => kind.run(operation(name)) }
}

export function keyed(
  op: LiveOp<unknown>,
  name: string,
  call: (request: null, context: CallContext) => unknown = again,
): Promise<unknown> {
  return op.effect(name, { request: null, delivery: 'keyed', call })
}

export function refunded(
  op: LiveOp<unknown>,
  call: (request: null, context: CallContext) => unknown,
): Promise<unknown> {
  return op.effect('refund', { request: null, delivery: 'keyed', call, facts: { direction: 'refund' } })
}

/** Replays a payment. */
export function charged(op: LiveOp<unknown>): Promise<unknown> {
  return op.effect('charge', {
    request: null,
    delivery: 'keyed',
    call: again,
    facts: { amount: 4200, currency: 'EUR', direction: 'in' },
  })
}

/** Takes the calls of this operation off the list, and returns them. */
export async function accounted({ admin }: LiveOnce<unknown>, name: string): Promise<readonly unknown[]> {
  const calls = (await admin.unaccounted()).filter((call) => call.scope === JSON.stringify(named(name).scope))
  for (const { providerKey } of calls) expect(await admin.accountFor({ providerKey }, ACT)).toBe('accounted')
  return calls
}

/** Publishes the outbox, and returns the topics of the tombstones in it. */
export async function relayed(once: LiveOnce<unknown>, broker: Broker): Promise<readonly string[]> {
  const tombstones: string[] = []
  const openPublisher: Broker['openPublisher'] = (options) => {
    const publisher = broker.openPublisher(options)
    const publish = publisher.publish.bind(publisher)
    publisher.publish = (message, settled) => {
      if (message.tombstone === true) tombstones.push(message.topic)
      return publish(message, settled)
    }
    return publisher
  }
  await drained(once.relay({ broker: { name: broker.name, openPublisher } }))
  return tombstones
}

/** The result of a half-done job, after a worker has finished it. */
export async function continued(once: LiveOnce<unknown>, name: string, options: object = {}): Promise<unknown> {
  let result: unknown
  const handler = async (op: LiveOp<unknown>, { cents }: { cents: number }) => {
    const number = await op.memo('number', again)
    result = {
      number,
      cents,
      charge: await op.effect('charge', { request: { cents }, delivery: 'keyed', call: again }),
    }
  }
  await drained(once.worker({ kinds: [once.define(name, { ...options, handler })] }))
  return result
}

/** The message that each consumer has applied. */
export function duplicate(): Message {
  const content = { payload: '{"id":"applied"}', contentType: 'application/json', headers: {} }
  return { id: 'applied', topic: 't', orderingKey: null, createdAtMs: Date.now(), ...content }
}

/** The bodies that a consumer handles after a duplicate has arrived and its quarantine was redriven, sorted. */
export async function consumed(
  once: LiveOnce<unknown>,
  name: string,
  options: object = { eager: true },
): Promise<readonly unknown[]> {
  const broker = brokerWith(name, duplicate())
  const quarantined = async () =>
    (await once.admin.quarantined()).inbox.filter(({ consumer }) => consumer === name).map(({ id }) => id)
  await once.admin.redriveMessages({ inbox: await quarantined() }, ACT)
  const messages = await received(broker, name, once, options)
  expect(await quarantined()).toEqual([])
  return messages.toSorted((one, other) => one.id.localeCompare(other.id)).map(({ body }) => body)
}

export async function received(
  broker: Broker,
  name: string,
  once: LiveOnce<unknown> = createOnce<unknown>({ store: memory() }),
  options: object = { eager: true },
): Promise<ReceivedMessage[]> {
  const messages: ReceivedMessage[] = []
  await drained(
    once.consumer({
      name,
      source: broker.source(name),
      handle: ({ message }) => void messages.push(message),
      ...options,
    }),
  )
  return messages
}

/** A broker whose queue `name` has these messages. */
export function brokerWith(name: string, ...messages: readonly Message[]): Broker {
  const broker = memoryBroker()
  const queue = broker.queue(name, { topics: [] })
  for (const message of messages) queue.push(message)
  return broker
}
