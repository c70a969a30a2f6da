/**
 * In process socket: the "socket" of one client of node-postgres. It leads to the session of a PGlite in this process.
 *
 * Messages are run up to the next one that asks for an answer, so that messages of other connections never come between.
 *
 * @module
 */

import { randomInt } from 'node:crypto'
import { Duplex } from 'node:stream'
import { callbackify } from 'node:util'
import { microtask } from '../../../shared/fake-timer-safe-waits.ts'
import { type Frame, frame, framesIn, textAt } from './frame.ts'
import type { Listener, Session } from './session.ts'
import { StatementNames } from './statement-names.ts'

/** Query, Sync and Flush: the client waits for an answer. */
const ASKS = /^[QSH]$/
const PROTOCOL_3 = 196_608
const LISTEN = /(?:^|;)\s*(un)?listen\s+(?:(\*)|"((?:[^"]|"")+)"|([^\s;"]+))/giu

/**
 * Sent after each statement. It refuses a COPY FROM STDIN, for whose data PGlite would wait forever, because it needs
 * all of it at the start. After any other statement the server ignores it.
 */
const NO_COPY = frame('f', 'the embedded database takes no data for COPY FROM STDIN; use insert')

/** Starts anywhere, because a reloaded copy of this module shares the session, and with it the names of statements. */
let lastNumber = randomInt(2 ** 30)

export class Connection extends Duplex implements Listener {
  readonly #open: () => Promise<Session>
  readonly #waitMs: number
  #session: Session | undefined
  readonly #number = ++lastNumber
  readonly #names = new StatementNames(this.#number)
  readonly #channels = new Set<string>()
  #greeted = false
  #over = false
  #unread: Buffer = Buffer.alloc(0)
  #batch: Buffer[] = []
  /** Gives the session back; undefined while others may have it. */
  #free: (() => void) | undefined

  /**
   * @param open - Opens the database, or rejects.
   * @param waitMs - Longest wait for the transactions of others.
   */
  constructor(open: () => Promise<Session>, waitMs: number) {
    super({ allowHalfOpen: false })
    this.#open = open
    this.#waitMs = waitMs
  }

  /** Does not wait until the database has started: that can take longer than a pool waits for a connection. */
  connect(): this {
    microtask(() => this.emit('connect'))
    return this
  }

  setNoDelay(): this {
    return this
  }

  setKeepAlive(): this {
    return this
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }

  notified(sender: number, channel: string, payload: string): void {
    if (this.#channels.has(channel) && !this.#over) this.push(frame('A', sender, channel, payload))
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    callbackify(() => this.#receive(chunk))(done)
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#over = true
    this.#session?.listeners.delete(this)
    callbackify(() => this.#undo())(() => done(error))
    // Not awaited, because it has to wait for the transactions of other connections.
    this.#forget().catch(() => {})
  }

  async #receive(chunk: Buffer): Promise<void> {
    this.#unread = Buffer.concat([this.#unread, chunk])
    if (!this.#greeted) {
      this.#greet()
      return
    }
    for (const message of framesIn(this.#unread)) {
      if (this.#over) return
      this.#unread = this.#unread.subarray(message.bytes.length)
      if (message.type === 'X') {
        this.#end()
        return
      }
      this.#listenTo(message)
      this.#batch.push(this.#names.aliased(message))
      if (message.type === 'Q' || message.type === 'E') this.#batch.push(NO_COPY)
      if (ASKS.test(message.type)) await this.#run()
    }
  }

  /** The start-up message has no type letter. Any other version number is a cancel request, and no statement is running. */
  #greet(): void {
    if (this.#unread.length < 8 || this.#unread.length < this.#unread.readUInt32BE(0)) return
    const protocol = this.#unread.readUInt32BE(4)
    this.#unread = this.#unread.subarray(this.#unread.readUInt32BE(0))
    this.#greeted = true
    if (protocol !== PROTOCOL_3) {
      this.#end()
      return
    }
    const authenticated = frame('R', 0)
    const encoding = frame('S', 'client_encoding', 'UTF8')
    const identity = frame('K', this.#number, 0)
    this.push(Buffer.concat([authenticated, encoding, identity, frame('Z', Buffer.from('I'))]))
  }

  async #run(): Promise<void> {
    const session = (this.#session ??= await this.#open())
    if (this.#over) return
    session.listeners.add(this)
    const messages = Buffer.concat(this.#batch)
    this.#batch = []
    this.#free ??= await session.turn(this.#waitMs)
    if (this.#free === undefined) {
      this.#refuse()
      return
    }
    if (this.#over) {
      this.#leave()
      return
    }
    const answer = framesIn(await session.run(messages, this.#number))
    if (this.#over) return
    // Notifications come by way of the session, to each connection that listens.
    this.push(Buffer.concat(answer.filter(({ type }) => type !== 'A').map(({ bytes }) => bytes)))
    const last = answer.at(-1)
    if (last?.type === 'Z' && last.bytes.toString('latin1', 5) === 'I') this.#leave()
  }

  /**
   * Ends the connection, as a server does. Otherwise the statements that a pipelining client sent after a refused BEGIN
   * would commit by themselves.
   */
  #refuse(): void {
    const fields = [
      'SFATAL',
      'VFATAL',
      'C55P03',
      `Manother transaction has been open for ${this.#waitMs} ms, and the embedded database runs one at a time`,
      'HInside a transaction use its own client (tx.query), not the pool: the pool waits until the transaction is over.',
    ]
    this.push(frame('E', ...fields, Buffer.alloc(1)))
    this.#end()
  }

  #end(): void {
    this.#over = true
    this.push(null)
  }

  /** Rolls back the transaction that is open. */
  async #undo(): Promise<void> {
    if (this.#free === undefined) return
    try {
      await this.#session?.run(frame('Q', 'rollback'), this.#number)
    } finally {
      this.#leave()
    }
  }

  /** Closes the prepared statements, which would stay in the session. */
  async #forget(): Promise<void> {
    const closing = this.#names.closing()
    if (closing === undefined || this.#session === undefined) return
    const free = await this.#session.turn(this.#waitMs)
    if (free === undefined) return
    await this.#session.run(closing, this.#number).finally(free)
  }

  #leave(): void {
    const free = this.#free
    this.#free = undefined
    free?.()
  }

  /** Tracks the channels of this connection; the session listens to the channels of all. */
  #listenTo({ type, bytes }: Frame): void {
    if (type !== 'Q' && type !== 'P') return
    const text = textAt(bytes, type === 'Q' ? 5 : textAt(bytes, 5).next).text
    for (const [, not, all, quoted, plain = ''] of text.matchAll(LISTEN)) {
      const channel = quoted?.replaceAll('""', '"') ?? plain.toLowerCase()
      if (not === undefined) this.#channels.add(channel)
      else if (all === undefined) this.#channels.delete(channel)
      else this.#channels.clear()
    }
  }
}
