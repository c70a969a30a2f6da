/** A queue or subscription of the stand-in: messages, locks, sessions and dead letters, as Azure's documentation has them. */
import { randomUUID } from 'node:crypto'
import rhea, { type Message } from 'rhea'

export interface QueueSettings {
  readonly lockMs: number
  readonly sessions: boolean
  readonly deliveriesMax: number
}

export interface Stored {
  readonly message: Message
  readonly sequence: number
  readonly enqueuedAt: Date
  /** Deliveries that have failed. */
  failures: number
  lock?: Lock | undefined
}

export interface Lock {
  readonly token: string
  readonly stored: Stored
  readonly reader: Reader
  /** A message of a session has the session's timer instead. */
  readonly timer: NodeJS.Timeout | undefined
}

/** A link that receives. */
export interface Reader {
  readonly connection: unknown
  credit(): number
  send(message: Message, token: string): void
  end(condition: string, description: string): void
  session?: { readonly id: string; readonly timer: NodeJS.Timeout }
}

export class Queue {
  readonly settings: QueueSettings
  readonly dead: Queue | undefined
  readonly messages: Set<Stored> = new Set()
  readonly readers: Set<Reader> = new Set()
  /** Links that wait for a free session. */
  readonly acceptors: Map<Reader, (sessionId: string) => void> = new Map()
  readonly #locks = new Map<string, Lock>()
  #sequence = 0
  #willPump = false

  constructor(settings: QueueSettings, hasDeadLetters = true) {
    this.settings = settings
    const ofDead = { lockMs: settings.lockMs, sessions: false, deliveriesMax: Number.POSITIVE_INFINITY }
    this.dead = hasDeadLetters ? new Queue(ofDead, false) : undefined
  }

  /** @param ageMs - For a message from before the test. */
  add(message: Message, ageMs = 0): void {
    this.#sequence += 1
    this.messages.add({ message, sequence: this.#sequence, enqueuedAt: new Date(Date.now() - ageMs), failures: 0 })
    this.pumpSoon()
  }

  get lockedUntil(): Date {
    return new Date(Date.now() + this.settings.lockMs)
  }

  /** The message as the service sends it. */
  annotated({ message, sequence, enqueuedAt, failures }: Stored): Message {
    const message_annotations = {
      ...message.message_annotations,
      'x-opt-sequence-number': rhea.types.wrap_long(sequence),
      'x-opt-enqueued-time': enqueuedAt,
      'x-opt-locked-until': this.lockedUntil,
    }
    return { ...message, delivery_count: failures, message_annotations }
  }

  /** False if the lock is gone. `outcome` is a word of the service's `update-disposition`. */
  settle(token: string, outcome: string, reason?: unknown): boolean {
    const lock = this.#locks.get(token)
    if (lock === undefined) return false
    this.#unlock(lock, outcome === 'abandoned')
    if (outcome === 'completed') this.messages.delete(lock.stored)
    if (outcome === 'suspended') this.#deadLetter(lock.stored, reason)
    return true
  }

  renew(token: string): boolean {
    return this.#locks.get(token)?.timer?.refresh() !== undefined
  }

  renewSession(id: string, connection: unknown): boolean {
    const owner = [...this.readers].find((reader) => reader.session?.id === id && reader.connection === connection)
    return owner?.session?.timer.refresh() !== undefined
  }

  isOwned(sessionId: string): boolean {
    return [...this.readers].some(({ session }) => session?.id === sessionId)
  }

  own(reader: Reader, id: string): void {
    reader.session = { id, timer: setTimeout(() => this.#endSession(reader), this.settings.lockMs).unref() }
    this.readers.add(reader)
  }

  /** A closed link keeps the locks of its messages. A closed session returns its messages, and counts no delivery. */
  detach(reader: Reader): void {
    this.readers.delete(reader)
    this.acceptors.delete(reader)
    if (reader.session === undefined) return
    clearTimeout(reader.session.timer)
    for (const lock of this.#locks.values()) if (lock.reader === reader) this.#unlock(lock, false)
    this.pumpSoon()
  }

  /** A session ends as if it was closed, so a crash counts no delivery there (Azure/azure-service-bus, issue 410). */
  disconnect(connection: unknown): void {
    for (const lock of this.#locks.values()) {
      if (lock.reader.connection === connection) this.#unlock(lock, !this.settings.sessions)
    }
    for (const reader of [...this.readers, ...this.acceptors.keys()]) {
      if (reader.connection === connection) this.detach(reader)
    }
  }

  /** As if their time was over. */
  endLocks(): void {
    for (const lock of this.#locks.values()) this.#unlock(lock, true)
    for (const reader of this.readers) if (reader.session !== undefined) this.#endSession(reader)
  }

  pumpSoon(): void {
    if (this.#willPump) return
    this.#willPump = true
    setImmediate(() => this.pump())
  }

  pump(): void {
    this.#willPump = false
    for (const [reader, accept] of this.acceptors) {
      const id = [...this.messages].find(({ message }) => !this.isOwned(message.group_id ?? ''))?.message.group_id
      if (id === undefined) break
      this.acceptors.delete(reader)
      accept(id)
    }
    for (const reader of this.readers) {
      for (const stored of this.messages) {
        if (reader.credit() <= 0) break
        const isItsOwn = reader.session === undefined || reader.session.id === stored.message.group_id
        if (stored.lock === undefined && isItsOwn) this.#deliver(stored, reader)
      }
    }
  }

  #deliver(stored: Stored, reader: Reader): void {
    const timer = reader.session ? undefined : setTimeout(() => this.#unlock(lock, true), this.settings.lockMs).unref()
    const lock: Lock = { token: randomUUID().replaceAll('-', ''), stored, reader, timer }
    stored.lock = lock
    this.#locks.set(lock.token, lock)
    reader.send(this.annotated(stored), lock.token)
  }

  /** The message keeps its place in the order. */
  #unlock({ token, stored, timer }: Lock, hasFailed: boolean): void {
    clearTimeout(timer)
    this.#locks.delete(token)
    stored.lock = undefined
    if (hasFailed) stored.failures += 1
    if (stored.failures >= this.settings.deliveriesMax) this.#deadLetter(stored, 'MaxDeliveryCountExceeded')
    this.pumpSoon()
  }

  #endSession(reader: Reader): void {
    for (const lock of this.#locks.values()) if (lock.reader === reader) this.#unlock(lock, true)
    this.detach(reader)
    reader.end('com.microsoft:session-lock-lost', 'The session lock has expired.')
  }

  #deadLetter(stored: Stored, reason: unknown): void {
    const { message } = stored
    this.messages.delete(stored)
    this.dead?.add({
      ...message,
      application_properties: { ...message.application_properties, DeadLetterReason: reason },
    })
  }
}
