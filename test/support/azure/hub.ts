/** An event hub of the stand-in, with one partition. The offset of an event is its sequence number. */
import rhea, { type Message } from 'rhea'
import type { Reader } from './queue.ts'

export class Hub {
  readonly #name: string
  readonly #events: Message[] = []
  /** The position of each reader's next event. */
  readonly #readers = new Map<Reader, number>()

  constructor(name: string) {
    this.#name = name
  }

  /** The answer to a question about the hub or its partition. */
  get properties(): object {
    const last = this.#events.length - 1
    return {
      name: this.#name,
      created_at: new Date(0),
      partition_ids: rhea.types.wrap_array(['0'], 0xa1, undefined),
      partition: '0',
      begin_sequence_number: 0,
      last_enqueued_sequence_number: last,
      last_enqueued_offset: String(last),
      last_enqueued_time_utc: new Date(),
      is_partition_empty: last < 0,
    }
  }

  add(messages: readonly Message[]): void {
    for (const message of messages) {
      const position = this.#events.length
      const message_annotations = {
        ...message.message_annotations,
        'x-opt-sequence-number': rhea.types.wrap_long(position),
        'x-opt-offset': String(position),
        'x-opt-enqueued-time': new Date(),
      }
      this.#events.push({ ...message, message_annotations })
    }
    setImmediate(() => this.pump())
  }

  /** @param selector - For example `amqp.annotation.x-opt-offset > '7'`. */
  attach(reader: Reader, selector: string): void {
    const [, operator, from] = /(>=?) '(.*)'/.exec(selector) ?? []
    this.#readers.set(reader, from === '@latest' ? this.#events.length : Number(from) + (operator === '>' ? 1 : 0))
  }

  detach(reader: Reader): void {
    this.#readers.delete(reader)
  }

  pump(): void {
    for (const [reader, next] of this.#readers) {
      const events = this.#events.slice(next, next + Math.max(0, reader.credit()))
      this.#readers.set(reader, next + events.length)
      for (const event of events) reader.send(event, '0'.repeat(32))
    }
  }
}
