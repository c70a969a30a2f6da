/**
 * Topic pace: how many unconfirmed messages a topic may have. It starts with one burst, and each answer allows more.
 *
 * Otherwise the messages for a queue that does not answer would fill the window or block the connection, and hold up all
 * topics until the time-out. Instants are monotonic milliseconds.
 *
 * @module
 */

/** Unconfirmed messages that each answer allows. */
const GROWTH = 8
/** A topic is stalled after this many of its usual round trips without an answer, within these bounds. */
const STALL = { trips: 4, minMs: 100, maxMs: 1_000 }
/** With more topics, those without a message in flight are forgotten. */
const TOPICS_MAX = 10_000

interface Topic {
  flights: number
  /** Answers since the topic last had no message in flight, and in the run before. */
  answers: number
  answersBefore: number
  /** The last answer, or the start of this run. */
  activeAt: number
  patienceMs: number
}

export class TopicPace {
  readonly #topics: Map<string, Topic> = new Map()
  readonly #burstMax: number

  constructor(burstMax: number) {
    this.#burstMax = burstMax
  }

  /** How many more messages of the topic may be sent now. */
  room(name: string, now: number): number {
    const topic = this.#topics.get(name)
    if (topic === undefined) return this.#burstMax
    const answers = now < topic.activeAt + topic.patienceMs ? Math.max(topic.answers, topic.answersBefore) : 0
    return Math.max(this.#burstMax, GROWTH * answers) - topic.flights
  }

  /** When the topic counts as stalled unless an answer comes. Infinity if it has no message in flight. */
  stallAt(name: string): number {
    const topic = this.#topics.get(name)
    return topic === undefined || topic.flights === 0 ? Number.POSITIVE_INFINITY : topic.activeAt + topic.patienceMs
  }

  sent(name: string, now: number): void {
    const topic = this.#topics.get(name) ?? this.#add(name)
    topic.flights += 1
    if (topic.flights > 1) return
    topic.answersBefore = now < topic.activeAt + topic.patienceMs ? topic.answers : 0
    topic.answers = 0
    topic.activeAt = now
  }

  /** @param sentAt - Undefined if the broker has not answered: the time is over, or the connection was lost. */
  landed(name: string, now: number, sentAt: number | undefined): void {
    const topic = this.#topics.get(name) as Topic
    topic.flights -= 1
    if (sentAt === undefined) {
      topic.answers = 0
      topic.answersBefore = 0
      return
    }
    topic.answers += 1
    topic.activeAt = now
    topic.patienceMs = Math.min(STALL.maxMs, Math.max(STALL.minMs, STALL.trips * (now - sentAt)))
  }

  #add(name: string): Topic {
    if (this.#topics.size % TOPICS_MAX === 0) {
      for (const [other, { flights }] of this.#topics) if (flights === 0) this.#topics.delete(other)
    }
    const topic = { flights: 0, answers: 0, answersBefore: 0, activeAt: 0, patienceMs: STALL.minMs }
    this.#topics.set(name, topic)
    return topic
  }
}
