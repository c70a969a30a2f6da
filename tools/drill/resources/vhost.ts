/**
 * Vhost: the drill's own connection to a virtual host, free of faults. One run uses it at a time.
 *
 * After a restart of the broker it reconnects, and repeats the calls that failed in the meantime.
 *
 * @module
 */

import { pause } from '../../../src/shared/waiting.ts'
import type { MessageDelivery } from '../file/format.ts'
import { isThrowAway, type Permissions } from '../safety-checks.ts'
import { createQueueHandover, type HandOver } from '../wire/queue-handover.ts'
import { type Amqp, type AmqpChannel, type AmqpConnection, type AmqpMessage, reach } from './drivers.ts'
import { identityOf } from './message-identity.ts'

/** The virtual host of one run. */
export interface Vhost {
  readonly name: string
  readonly url: string
  readonly handOver: HandOver
  /** Notes a queue that the handler declares, so that the next run does not find its messages. */
  readonly onDeclare: (queue: string) => void
  publish(message: MessageDelivery): Promise<void>
  /** How many were published in this run. */
  readonly published: number
  /** Messages that wait to be delivered. */
  ready(queue: string): Promise<number>
  /** Empties a queue, and returns how many messages it has held in this run. Copies with the same id count as one. */
  drain(queue: string, idPlace?: string): Promise<number>
  /** Gives it back. */
  release(): Promise<void>
}

interface Opened {
  readonly connection: AmqpConnection
  readonly channel: AmqpChannel
}

/** The longest wait for a virtual host: a node accepts connections a moment before its virtual hosts are up. */
const UP_MS = 30_000
const LOOK_MS = 50

export class OpenVhost {
  readonly name: string
  readonly url: string
  readonly #amqp: Amqp
  readonly #queues: readonly string[]
  readonly #declared = new Set<string>()
  readonly #isThrowAway: boolean
  readonly #upMs: number
  #opened: Promise<Opened>

  /** @param owner - 'drill' for a node that the drill starts and restarts, otherwise what the user has permitted. */
  constructor(amqp: Amqp, url: string, queues: readonly string[], owner: 'drill' | Permissions) {
    this.#amqp = amqp
    this.#queues = queues
    this.#upMs = owner === 'drill' ? UP_MS : 0
    this.url = url
    this.name = vhostName(url)
    this.#isThrowAway = owner === 'drill' || isThrowAway(this.name, owner)
    this.#opened = this.#open()
    // The error reaches the callers that await the connection.
    this.#opened.catch(() => {})
  }

  /** @throws {Error} The virtual host cannot be reached. */
  async ready(): Promise<this> {
    await this.#opened
    return this
  }

  /** The version that the broker named when it accepted the connection. */
  async version(): Promise<string> {
    const { connection } = await this.#opened
    return connection.connection?.serverProperties?.version ?? 'unknown'
  }

  /** Opens a new connection after `restarted` has resolved. */
  async reopen(restarted: Promise<void>): Promise<void> {
    this.#opened = restarted.then(() => this.#open())
    this.#opened.catch(() => {})
    await this.#opened
  }

  /** Makes its queues new and empty, for a run that gives it back by `release`. */
  async run(release: () => void): Promise<Vhost> {
    const { name, url } = this
    await this.#use(async (channel) => {
      for (const queue of this.#declared) await channel.deleteQueue(queue)
      this.#declared.clear()
      for (const queue of this.#queues) {
        await channel.deleteQueue(queue)
        await channel.assertQueue(queue, { durable: true })
      }
    })
    let published = 0
    const drained = new Map<string, AmqpMessage[]>()
    const handover = createQueueHandover(this.#queues)
    const onQueue = async <T>(queue: string, work: (channel: AmqpChannel) => Promise<T>): Promise<T> => {
      await handover.use(queue)
      return this.#use(work)
    }
    return {
      name,
      url,
      handOver: handover.handOver,
      onDeclare: (queue) => {
        // In any other virtual host, a queue that the drill file does not name may belong to another application.
        if (this.#isThrowAway) this.#declared.add(queue)
      },
      get published() {
        return published
      },
      publish: (message) => {
        published += 1
        return onQueue(message.queue, (channel) => publish(channel, message))
      },
      ready: (queue) => onQueue(queue, async (channel) => (await channel.checkQueue(queue)).messageCount),
      drain: async (queue, idPlace) => {
        const messages = drained.get(queue) ?? []
        drained.set(queue, messages)
        await onQueue(queue, (channel) => drain(channel, queue, messages))
        return new Set(messages.map((message) => identityOf(message, idPlace))).size
      },
      async release() {
        release()
      },
    }
  }

  /** Whether a queue exists already, and so belongs to another application. */
  async hasQueue(queue: string): Promise<boolean> {
    const { connection } = await this.#opened
    // A channel of its own, because the broker closes a channel that asks for a missing queue.
    const channel = await connection.createConfirmChannel()
    channel.on('error', () => {})
    return channel.checkQueue(queue).then(
      () => true,
      () => false,
    )
  }

  /** Deletes its queues and disconnects. */
  async close(): Promise<void> {
    const { channel } = await this.#opened
    for (const queue of [...this.#queues, ...this.#declared]) await channel.deleteQueue(queue)
    await this.leave()
  }

  /** Disconnects without deleting anything. */
  async leave(): Promise<void> {
    const { connection } = await this.#opened
    await connection.close()
  }

  async #open(): Promise<Opened> {
    const connection = await reach('the broker', this.url, this.#connect())
    connection.on('error', () => {})
    const channel = await connection.createConfirmChannel()
    channel.on('error', () => {})
    return { connection, channel }
  }

  async #connect(): Promise<AmqpConnection> {
    const began = performance.now()
    for (;;) {
      try {
        return await this.#amqp.connect(this.url)
      } catch (error) {
        if (performance.now() - began >= this.#upMs) throw error
        await pause(LOOK_MS)
      }
    }
  }

  async #use<T>(work: (channel: AmqpChannel) => Promise<T>): Promise<T> {
    for (;;) {
      const opened = this.#opened
      try {
        return await work((await opened).channel)
      } catch (error) {
        // The broker was restarted meanwhile.
        if (opened === this.#opened) throw error
      }
    }
  }
}

const vhostName = (url: string): string => decodeURIComponent(new URL(url).pathname.slice(1)) || '/'

function publish(channel: AmqpChannel, { queue, body, messageId, headers }: MessageDelivery): Promise<void> {
  const content = Buffer.from(typeof body === 'string' ? body : JSON.stringify(body ?? {}))
  const contentType = typeof body === 'string' ? 'text/plain' : 'application/json'
  return new Promise((resolve, reject) => {
    channel.publish('', queue, content, { persistent: true, messageId, headers, contentType }, (error) => {
      if (error === null || error === undefined) resolve()
      else reject(new Error(`the message could not be published to ${queue}`))
    })
  })
}

async function drain(channel: AmqpChannel, queue: string, into: AmqpMessage[]): Promise<void> {
  for (;;) {
    const message = await channel.get(queue, { noAck: true })
    if (message === false) return
    into.push(message)
  }
}
