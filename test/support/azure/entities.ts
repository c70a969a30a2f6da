/** The queues, topics and event hubs of the stand-in, and the rules by which they take messages. */
import { randomUUID } from 'node:crypto'
import type { AmqpError, Message } from 'rhea'
import { Hub } from './hub.ts'
import { Queue } from './queue.ts'

export interface EntitySettings {
  readonly lockMs?: number | undefined
  readonly sessions?: boolean | undefined
  readonly deliveriesMax?: number | undefined
  /** The window of duplicate detection. Default: none. */
  readonly duplicatesMs?: number | undefined
  readonly partitioned?: boolean | undefined
  /** Of a subscription: its filter, and the queue to which it forwards. */
  readonly subject?: string | undefined
  readonly forwardTo?: string | undefined
}

export interface Entity {
  readonly settings: EntitySettings
  /** A topic has none. */
  readonly queue: Queue | undefined
  /** When each id was first seen. */
  readonly seen: Map<string, number>
}

const notAllowed = (description: string): AmqpError => ({ condition: 'amqp:not-allowed', description })

export const notFound = (address: string): AmqpError => ({
  condition: 'amqp:not-found',
  description: `The messaging entity '${address}' could not be found. TrackingId:${randomUUID()}`,
})

/** Names are not case-sensitive. */
export const pathOf = (address: string): string => address.replace(/^\w+:\/\/[^/]+\//, '').toLowerCase()

export class Entities {
  readonly hubs: Map<string, Hub> = new Map()
  readonly all: Map<string, Entity> = new Map()

  /** A subscription has the path `TOPIC/subscriptions/NAME`. */
  create(kind: 'queue' | 'topic', path: string, settings: EntitySettings = {}): void {
    const { lockMs = 60_000, sessions = false, deliveriesMax = 10 } = settings
    const queue = kind === 'topic' ? undefined : new Queue({ lockMs, sessions, deliveriesMax })
    this.all.set(pathOf(path), { settings, queue, seen: new Map() })
  }

  createHub(name: string): Hub {
    const hub = new Hub(name)
    this.hubs.set(name, hub)
    return hub
  }

  delete(path: string): void {
    for (const [name, { queue }] of this.all) {
      if (name !== path && !name.startsWith(`${path}/`)) continue
      this.all.delete(name)
      for (const reader of queue === undefined ? [] : [...queue.readers, ...queue.acceptors.keys()]) {
        queue?.detach(reader)
        reader.end('amqp:link:detach-forced', 'The entity was deleted.')
      }
    }
  }

  has(path: string): boolean {
    return this.all.has(path) || this.queue(path) !== undefined || this.hubs.has(path.split('/')[0] ?? '')
  }

  queue(path: string): Queue | undefined {
    const [name = '', rest] = path.split('/$deadletterqueue')
    const queue = this.all.get(name)?.queue
    return rest === undefined ? queue : queue?.dead
  }

  queues(): Queue[] {
    return [...this.all.values()].flatMap(({ queue }) => (queue?.dead === undefined ? [] : [queue, queue.dead]))
  }

  /** Stores all, or returns why it stores none. */
  put(path: string, messages: readonly Message[]): AmqpError | undefined {
    const hub = this.hubs.get(path)
    hub?.add(messages)
    if (hub !== undefined) return undefined
    const entity = this.all.get(path)
    if (entity === undefined) return notFound(path)
    const { sessions, partitioned, duplicatesMs } = entity.settings
    if (sessions === true && messages.some(({ group_id }) => group_id === undefined)) {
      return notAllowed('The SessionId was not set on a message, and the entity requires sessions.')
    }
    const partitionOf = (one: Message) => one.group_id ?? (duplicatesMs === undefined ? undefined : one.message_id)
    if (partitioned === true && new Set(messages.map(partitionOf)).size > 1) {
      return notAllowed('A batch for a partitioned entity must have one partition key.')
    }
    for (const message of messages) {
      message.message_id ??= randomUUID().replaceAll('-', '')
      if (!isDuplicate(entity, message)) this.#route(path, entity, message)
    }
    return undefined
  }

  /** A topic drops a message that no subscription takes. */
  #route(path: string, { settings, queue }: Entity, message: Message): void {
    if (settings.forwardTo !== undefined) this.put(pathOf(settings.forwardTo), [message])
    else if (queue === undefined) {
      for (const [name, child] of this.all) {
        const { subject = message.subject } = child.settings
        if (name.startsWith(`${path}/subscriptions/`) && subject === message.subject) this.#route(name, child, message)
      }
    } else if (queue.settings.sessions && message.group_id === undefined) queue.dead?.add(message)
    else queue.add(message)
  }
}

function isDuplicate({ settings, seen }: Entity, message: Message): boolean {
  if (settings.duplicatesMs === undefined) return false
  const id = `${settings.partitioned === true ? message.group_id : ''} ${String(message.message_id)}`
  if (Date.now() - (seen.get(id) ?? 0) < settings.duplicatesMs) return true
  seen.set(id, Date.now())
  return false
}
