/**
 * Vhost: a virtual host as the drill itself uses it, without any fault in between. One run at a time has it.
 *
 * When the broker is restarted its connection is opened again, and what was asked meanwhile is asked once more.
 *
 * @module
 */

import { pause } from '../../../shared/waiting.ts'
import type { MessageDelivery } from '../file/format.ts'
import { type Amqp, type AmqpChannel, type AmqpConnection, reach } from './vendors.ts'

/** What one run does with its virtual host. */
export interface Vhost {
  readonly name: string
  readonly url: string
  publish(message: MessageDelivery): Promise<void>
  /** How many were published in this run. */
  readonly published: number
  /** Messages that wait to be delivered. */
  ready(queue: string): Promise<number>
  /** Takes everything from a queue; how many different messages it has held in this run. */
  drain(queue: string): Promise<number>
  /** Gives it back. */
  release(): Promise<void>
}

interface Opened {
  readonly connection: AmqpConnection
  readonly channel: AmqpChannel
}

/** A node accepts connections a moment before its virtual hosts are up; longest time for that. */
const UP_MS = 30_000
const LOOK_MS = 50

export class OpenVhost {
  readonly name: string
  readonly url: string
  readonly #amqp: Amqp
  readonly #queues: readonly string[]
  readonly #upMs: number
  #opened: Promise<Opened>

  /** @param isOurs - Of a node that the drill starts and restarts. */
  constructor(amqp: Amqp, url: string, queues: readonly string[], isOurs = false) {
    this.#amqp = amqp
    this.#queues = queues
    this.#upMs = isOurs ? UP_MS : 0
    this.url = url
    this.name = vhostName(url)
    this.#opened = this.#open()
    // Told to whoever waits for it.
    this.#opened.catch(() => {})
  }

  /** @throws {Error} when it cannot be reached. */
  async ready(): Promise<this> {
    await this.#opened
    return this
  }

  /** Its connection ends with the broker's, and a new one is opened behind `restarted`. */
  async reopen(restarted: Promise<void>): Promise<void> {
    this.#opened = restarted.then(() => this.#open())
    this.#opened.catch(() => {})
    await this.#opened
  }

  /** Makes its queues new and empty, for a run that gives it back by `release`. */
  async run(release: () => void): Promise<Vhost> {
    const { name, url } = this
    await this.#use(async (channel) => {
      for (const queue of this.#queues) {
        await channel.deleteQueue(queue)
        await channel.assertQueue(queue, { durable: true })
      }
    })
    let published = 0
    const drained = new Map<string, Set<string>>()
    return {
      name,
      url,
      get published() {
        return published
      },
      publish: (message) => {
        published += 1
        return this.#use((channel) => publish(channel, message))
      },
      ready: (queue) => this.#use(async (channel) => (await channel.checkQueue(queue)).messageCount),
      drain: async (queue) => {
        const different = drained.get(queue) ?? new Set()
        drained.set(queue, different)
        await this.#use((channel) => drain(channel, queue, different))
        return different.size
      },
      async release() {
        release()
      },
    }
  }

  /** Whether a queue of the drill is there already, which then is somebody's. */
  async hasQueue(queue: string): Promise<boolean> {
    const { connection } = await this.#opened
    // The broker closes the channel of whoever asks for what is not there.
    const channel = await connection.createConfirmChannel()
    channel.on('error', () => {})
    return channel.checkQueue(queue).then(
      () => true,
      () => false,
    )
  }

  /** Removes its queues and leaves. */
  async close(): Promise<void> {
    const { channel } = await this.#opened
    for (const queue of this.#queues) await channel.deleteQueue(queue)
    await this.leave()
  }

  /** Leaves everything as it is. */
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

async function drain(channel: AmqpChannel, queue: string, into: Set<string>): Promise<void> {
  for (;;) {
    const message = await channel.get(queue, { noAck: true })
    if (message === false) return
    into.add(message.properties.messageId ?? message.content.toString('base64'))
  }
}
