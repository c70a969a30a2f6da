/** The stand-in's side of a link on which a client receives. It needs some private members of rhea. */
import rhea, { type AmqpError, type Delivery, type EventContext, type Sender } from 'rhea'
import type { Quota } from '../quota.ts'
import { type Entities, notFound, pathOf } from './entities.ts'
import type { Queue, Reader } from './queue.ts'
import type { Answer } from './requests.ts'

const SESSION_FILTER = 'com.microsoft:session-filter'
/** From the year 1 to 1970, in the 100 ns of .NET. */
const EPOCH_TICKS = 621_355_968_000_000_000n

interface Private {
  credit: number
  delivery_count: number
  _draining: boolean
  _get_drain(): boolean
  readonly state: { local_open: boolean; open_requests: number }
  readonly local: { readonly attach: { properties: object } }
  readonly session: { readonly outgoing: { readonly next_delivery_id: number; readonly next_pending_delivery: number } }
}

export const outcomes = rhea.message as unknown as {
  accepted(): { described(): unknown }
  rejected(fields: { error: AmqpError }): { described(): unknown }
}

/** Each in a turn of its own, because rhea joins two neighbours of one turn under the outcome of the first. */
export function answer(delivery: Delivery, error: AmqpError | undefined): void {
  const update = () => {
    delivery.update(true, (error === undefined ? outcomes.accepted() : outcomes.rejected({ error })).described())
    // The client does not answer a settled outcome, and rhea would keep the delivery until it does.
    Object.assign(delivery, { remote_settled: true })
  }
  if (error === undefined) update()
  else setImmediate(update)
}

export interface Service {
  readonly credits: Quota
  refusal(operation: 'settle' | 'accept-session'): Answer | undefined
}

export const errorOf = ({ condition = '', description = '' }: Answer): AmqpError => ({ condition, description })

/** Returns the function that ends the link's part in its entity. */
export function serveReader(entities: Entities, sender: Sender, service: Service): () => void {
  const path = pathOf(sender.source.address)
  const reader: Reader = readerOf(sender, service.credits, () => entity?.pump())
  const hub = entities.hubs.get(path.split('/')[0] ?? '')
  const queue = entities.queue(path)
  const entity = hub ?? queue
  const filter: Record<string, unknown> = sender.source.filter ?? {}
  sender.on('sendable', () => entity?.pump())
  sender.on('sender_draining', () => {
    entity?.pump()
    sender.set_drained(true)
  })
  if (hub !== undefined) {
    sender.set_source({ address: sender.source.address })
    hub.attach(reader, String(Object.values(filter).map((one) => (one as { value?: unknown }).value ?? one)))
  } else if (queue === undefined) sender.close(notFound(path))
  else if (queue.settings.sessions !== SESSION_FILTER in filter) {
    const description = `The entity ${queue.settings.sessions ? 'requires' : 'does not have'} sessions.`
    sender.close({ condition: 'amqp:not-allowed', description })
  } else {
    settleOn(sender, queue, service)
    const failure = queue.settings.sessions ? service.refusal('accept-session') : undefined
    if (failure !== undefined) sender.close(errorOf(failure))
    else if (queue.settings.sessions) acceptSession(sender, reader, queue, filter[SESSION_FILTER])
    else {
      sender.set_source({ address: sender.source.address })
      queue.readers.add(reader)
    }
  }
  return () => entity?.detach(reader)
}

/** Without credits of the namespace, messages wait for the next second. */
function readerOf(sender: Sender, credits: Quota, pump: () => void): Reader {
  let timer: NodeJS.Timeout | undefined
  const inner = sender as unknown as Private
  // rhea answers a drain only while credit is left, but the last message may have crossed the request.
  inner._get_drain = () => {
    if (!inner._draining) return false
    inner.delivery_count += inner.credit
    inner.credit = 0
    return true
  }
  return {
    connection: sender.connection,
    credit() {
      if (!credits.hasLeft()) {
        clearTimeout(timer)
        timer = setTimeout(pump, credits.waitMs).unref()
        return 0
      }
      // rhea counts the credit down when it writes a message.
      const { next_delivery_id, next_pending_delivery } = inner.session.outgoing
      return sender.is_open() && sender.sendable() ? inner.credit - (next_delivery_id - next_pending_delivery) : 0
    },
    send(message, token) {
      credits.take(1)
      sender.send(message, swapped(Buffer.from(token, 'hex')))
    },
    end(condition, description) {
      if (!inner.state.local_open) Reflect.apply(Reflect.get(sender, 'open'), sender, [])
      sender.close({ condition, description })
    },
  }
}

function settleOn(sender: Sender, queue: Queue, service: Service): void {
  const words = { accepted: 'completed', modified: 'abandoned', rejected: 'suspended' }
  for (const [event, word] of Object.entries(words)) {
    sender.on(event, ({ delivery }: EventContext) => {
      if (delivery === undefined || delivery.remote_settled) return
      const failure = service.refusal('settle')
      if (failure !== undefined) return answer(delivery, errorOf(failure))
      const token = swapped(Buffer.from(delivery.tag)).toString('hex')
      const isDone = queue.settle(token, word, delivery.remote_state?.['error']?.info?.DeadLetterReason)
      const condition = `com.microsoft:${queue.settings.sessions ? 'session' : 'message'}-lock-lost`
      answer(delivery, isDone ? undefined : { condition, description: 'The lock is invalid.' })
    })
  }
}

/** The service answers the attach when a session is free, or after the time that the client has named. */
function acceptSession(sender: Sender, reader: Reader, queue: Queue, wanted: unknown): void {
  const inner = sender as unknown as Private
  const accept = (id: string) => {
    const ticks = Buffer.alloc(8)
    ticks.writeBigInt64BE(EPOCH_TICKS + BigInt(queue.lockedUntil.getTime()) * 10_000n)
    inner.local.attach.properties = { 'com.microsoft:locked-until-utc': rhea.types.wrap_long(ticks) }
    sender.set_source({ address: sender.source.address, filter: { [SESSION_FILTER]: id } })
    queue.own(reader, id)
    Reflect.apply(Reflect.get(sender, 'open'), sender, [])
  }
  if (typeof wanted === 'string') {
    if (queue.isOwned(wanted)) reader.end('com.microsoft:session-cannot-be-locked', 'Another receiver has the session.')
    else accept(wanted)
    return
  }
  Object.assign(inner.state, { local_open: false, open_requests: 0 })
  queue.acceptors.set(reader, accept)
  queue.pumpSoon()
  const giveUp = () => queue.acceptors.delete(reader) && reader.end('com.microsoft:timeout', 'No session was free.')
  setTimeout(giveUp, Number(sender.properties['com.microsoft:timeout'] ?? 60_000)).unref()
}

/** A delivery's tag is its lock token in the byte order of a .NET Guid. */
function swapped(bytes: Buffer): Buffer {
  return Buffer.from(bytes.map((_, at) => bytes[[3, 2, 1, 0, 5, 4, 7, 6][at] ?? at] ?? 0))
}
