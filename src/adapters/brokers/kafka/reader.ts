/**
 * Reader: one membership in a consumer group. It delivers the records of its partitions while the consumer has room, and commits
 * offsets after the acknowledgements. (R31)
 *
 * @module
 */

import type { Delivery, SubscriptionOptions } from '../../../contracts/broker/contract.ts'
import type { Gate } from '../../../contracts/broker/gate.ts'
import { bounded, pause } from '../../../shared/waiting.ts'
import type { Held } from '../kit/held.ts'
import type { Session } from '../kit/link.ts'
import { askOffsets } from './admin.ts'
import type { Batch, Member, Position, TopicPartition } from './client.ts'
import { Losses } from './losses.ts'
import type { SourceSettings } from './options.ts'
import { Partition, partName } from './partition.ts'
import { deliveryOfRecord, hasInheritedHeaders } from './record.ts'
import { CODES, codeOf, kafkaReason } from './trouble.ts'

export interface Handle {
  readonly partition: Partition
  readonly offset: number
}

export interface ReaderHost {
  readonly options: SubscriptionOptions
  readonly held: Held<Handle>
  /** Woken when there may be room. */
  readonly room: Gate
  isOpen(): boolean
}

/** Event Hubs takes four commits a second. A crash in between only causes duplicates. */
const COMMIT_PAUSE_MS = 250
const COMMIT_TIMEOUT_MS = 30_000
const LAST_COMMIT_TIMEOUT_MS = 2_000

export class Reader {
  readonly member: Member
  readonly losses: Losses
  readonly #settings: SourceSettings
  readonly #host: ReaderHost
  readonly #session: Session
  readonly #partitions = new Map<string, Partition>()
  #isCommitting = false
  #hasSeenInherited = false

  constructor(settings: SourceSettings, host: ReaderHost, session: Session) {
    this.#settings = settings
    this.#host = host
    this.#session = session
    this.losses = new Losses({
      group: settings.group,
      signal: session.signal,
      ask: () => askOffsets(settings, session.signal),
      report: host.options.onSkipped ?? ((_, warning) => session.warn('deleted records', warning)),
    })
    this.member = settings.dialect.member({
      ...settings,
      prefetch: host.options.prefetch,
      session,
      assigned: (partitions) => this.#assign(partitions),
      revoked: (partitions) => this.#revoke(partitions),
      take: (batch) => this.#take(batch),
      passed: (position) => this.#pass(position),
    })
    session.signal.addEventListener('abort', () => this.#drop([...this.#partitions.values()]))
  }

  commitSoon(): void {
    if (this.#isCommitting) return
    this.#isCommitting = true
    void this.#keepCommitting()
  }

  /** Saves the next owner from reading acknowledged records again. */
  async commitLast(partitions: readonly Partition[] = [...this.#partitions.values()]): Promise<void> {
    await bounded(this.#commit(partitions), LAST_COMMIT_TIMEOUT_MS).catch(() => {})
  }

  async #take(batch: Batch): Promise<void> {
    const { held, room, options } = this.#host
    const part = partName(batch)
    const partition = this.#partitions.get(part)
    const [first] = batch.messages
    if (partition === undefined || first === undefined) return
    if (Number(first.offset) < partition.next) {
      return this.#session.lose(
        `partition ${part} went back to offset ${first.offset}: it was truncated or created again`,
      )
    }
    if (partition.next >= 0 && Number(first.offset) > partition.next)
      this.losses.noteGap(part, partition.next, Number(first.offset))
    const isReady = () =>
      partition.isGone ||
      (held.flow === 'running' && held.handles.size < options.prefetch && partition.hasRoom && this.#host.isOpen())
    if (!partition.isStarted) {
      await room.until(isReady)
      if (partition.isGone) return
      partition.start((await options.onPart?.(part, first.offset)) ?? false, options.prefetch)
    }
    const origin = { source: this.#settings.name, topic: batch.topic, part, idFromOffset: this.#settings.idFromOffset }
    for (const record of batch.messages) {
      while (!isReady()) await room.until(isReady)
      if (partition.isGone) return
      const offset = Number(record.offset)
      const delivery = deliveryOfRecord(record, origin, partition.deliver(offset))
      this.#warnIfInherited(delivery, batch.topic)
      held.add(delivery, { partition, offset })
    }
  }

  #warnIfInherited(delivery: Delivery, topic: string): void {
    if (this.#hasSeenInherited || !hasInheritedHeaders(delivery)) return
    this.#hasSeenInherited = true
    this.#session.warn(
      'inherited headers',
      `Records of topic "${topic}" have another key than their headers say, so a processor such as Kafka Streams has copied the headers. Its outputs for one input share an id, and all but one count as duplicates. Remove the eo- headers in that processor and give each output an id, or set identify.`,
    )
  }

  #pass(position: Position): void {
    const [part, offset] = [partName(position), Number(position.offset)]
    const partition = this.#partitions.get(part)
    // A batch may hold only markers, and then it hides the gap before it.
    if (partition !== undefined && partition.next >= 0 && offset > partition.next + 1)
      this.losses.noteGap(part, partition.next, offset)
    partition?.pass(offset)
    this.commitSoon()
  }

  #assign(partitions: readonly TopicPartition[]): void {
    if (this.#session.signal.aborted) return
    for (const one of partitions) this.#partitions.set(partName(one), new Partition(one))
  }

  #revoke(revoked: readonly TopicPartition[] = [...this.#partitions.values()]): Promise<void> {
    const partitions = revoked.flatMap((one) => this.#partitions.get(partName(one)) ?? [])
    this.#drop(partitions)
    return this.commitLast(partitions)
  }

  #drop(partitions: readonly Partition[]): void {
    const { held, room } = this.#host
    for (const partition of partitions) {
      partition.isGone = true
      this.#partitions.delete(partName(partition))
    }
    held.lose([...held.handles].flatMap(([delivery, { partition }]) => (partition.isGone ? [delivery] : [])))
    room.wake()
  }

  /**
   * The pause comes before each commit. A commit at the first acknowledgement would move the offset a little in each life of a
   * process that a later record kills, and a crash is only suspected if two owners begin at one offset. (I15)
   */
  async #keepCommitting(): Promise<void> {
    const session = this.#session
    for (let hasFailed = false; this.#due().length > 0; ) {
      if (hasFailed || !this.#due().some(({ isCareful }) => isCareful)) await pause(COMMIT_PAUSE_MS, session.signal)
      const due = this.#due()
      try {
        const answer = await bounded(this.#commit(due), COMMIT_TIMEOUT_MS)
        if (answer.kind === 'timeout') throw new Error(`no answer within ${COMMIT_TIMEOUT_MS} ms`)
        hasFailed = false
      } catch (error) {
        hasFailed = true
        const isRebalance = codeOf(error) === CODES.rebalancing || due.every(({ isGone }) => isGone)
        if (!isRebalance) session.lose(`cannot commit offsets: ${kafkaReason(error)}`)
      }
    }
    this.#isCommitting = false
  }

  #due(): readonly Partition[] {
    return [...this.#partitions.values()].filter(({ due }) => due !== undefined)
  }

  async #commit(partitions: readonly Partition[]): Promise<void> {
    const due = partitions.flatMap((one) => (one.due === undefined ? [] : [{ one, offset: one.due }]))
    if (due.length === 0) return
    await this.member.commit(
      due.map(({ one: { topic, partition }, offset }) => ({ topic, partition, offset: String(offset) })),
    )
    for (const { one, offset } of due) one.committed(offset)
    this.#host.room.wake()
  }
}
