/**
 * Flow control: how many unconfirmed messages a topic or an ordering key may have. Instants are monotonic milliseconds.
 *
 * Each is a line that must end in time. `publishTimeoutMs` begins with `publish`, because the lane's lease has to cover it. But SQS
 * takes ten messages of a key at a time, and any broker can be slow, so the end of a long line would time out although every
 * request succeeds.
 *
 * A topic also starts with one burst, and each answer allows more. Otherwise the messages for a queue that does not answer would
 * fill the window or block the connection, and hold up all topics until the time-out.
 *
 * @module
 */

import type { InFlightMessage } from './in-flight-message.ts'

/** A slow answer is not always caused by the line, so its limit does not fall below this. A key starts with it. */
const LINE_MIN = 128
/** For large messages it falls to this many bytes, because they take long on a slow network. */
const LINE_BYTES_MIN = 1_048_576
/** The share of the time limit that a line may take. */
const SHARE = 0.5
/** Unconfirmed messages that each answer allows a topic. */
const GROWTH = 8
/** A topic is stalled after this many of its usual round trips without an answer, within these bounds. */
const STALL = { roundTrips: 4, minMs: 100, maxMs: 1_000 }
/** With more topics or keys, those without a message in flight are forgotten. */
const LINES_MAX = 10_000

interface FlightWindow {
  flights: number
  flightsMax: number
}

interface Key extends FlightWindow {
  /** Of its last message. */
  topic: string
}

interface Topic extends FlightWindow {
  /** Answers since the topic last had no message in flight, and in the run before. */
  answers: number
  answersBefore: number
  /** The last answer, or the start of this run. */
  activeAt: number
  waitLimitMs: number
}

type Landed = Pick<InFlightMessage, 'topic' | 'orderingKey' | 'placeInKey' | 'placeInTopic' | 'sentAt' | 'bytes'>

export class FlowControl {
  readonly #topics: Map<string, Topic> = new Map()
  readonly #keys: Map<string, Key> = new Map()
  readonly #burstMax: number
  readonly #allowedMs: number

  constructor(burstMax: number, publishTimeoutMs: number) {
    this.#burstMax = burstMax
    this.#allowedMs = publishTimeoutMs * SHARE
  }

  /** How many more messages of the topic may be sent now. */
  roomOfTopic(name: string, now: number): number {
    const topic = this.#topics.get(name)
    if (topic === undefined) return this.#burstMax
    const answers = now < topic.activeAt + topic.waitLimitMs ? Math.max(topic.answers, topic.answersBefore) : 0
    return Math.min(topic.flightsMax, Math.max(this.#burstMax, GROWTH * answers)) - topic.flights
  }

  roomOfKey(name: string): number {
    const key = this.#keys.get(name)
    return key === undefined ? LINE_MIN : key.flightsMax - key.flights
  }

  /** The topic whose answer would make room for the key. */
  topicOf(name: string): string | undefined {
    const key = this.#keys.get(name)
    return key?.flights === 0 ? undefined : key?.topic
  }

  /** When the topic counts as stalled unless an answer comes. Infinity if it has no message in flight. */
  stallAt(name: string): number {
    const topic = this.#topics.get(name)
    return topic === undefined || topic.flights === 0 ? Number.POSITIVE_INFINITY : topic.activeAt + topic.waitLimitMs
  }

  /** @returns The message's place in the line, from 1. */
  sentOfTopic(name: string, now: number): number {
    const topic = this.#topics.get(name) ?? add(this.#topics, name, newTopic())
    topic.flights += 1
    if (topic.flights > 1) return topic.flights
    topic.answersBefore = now < topic.activeAt + topic.waitLimitMs ? topic.answers : 0
    topic.answers = 0
    topic.activeAt = now
    return 1
  }

  /** @returns The message's place in the line, from 1. */
  sentOfKey(name: string, topic: string): number {
    const key = this.#keys.get(name) ?? add(this.#keys, name, { flights: 0, flightsMax: LINE_MIN, topic })
    key.topic = topic
    key.flights += 1
    return key.flights
  }

  /** @param isAnswer - False if the time is over, or the connection was lost. */
  landed(flight: Landed, now: number, isAnswer: boolean): void {
    const tookMs = isAnswer ? now - flight.sentAt : undefined
    const topic = this.#topics.get(flight.topic) as Topic
    this.#leave(topic, flight.placeInTopic, flight.bytes, tookMs)
    if (flight.orderingKey !== null)
      this.#leave(this.#keys.get(flight.orderingKey) as Key, flight.placeInKey, flight.bytes, tookMs)
    if (tookMs === undefined) {
      topic.answers = 0
      topic.answersBefore = 0
      return
    }
    topic.answers += 1
    topic.activeAt = now
    topic.waitLimitMs = Math.min(STALL.maxMs, Math.max(STALL.minMs, STALL.roundTrips * tookMs))
  }

  #leave(line: FlightWindow, place: number, bytes: number, tookMs: number | undefined): void {
    line.flights -= 1
    if (tookMs === undefined) return
    const least = Math.min(LINE_MIN, Math.ceil(LINE_BYTES_MIN / bytes))
    line.flightsMax = Math.max(least, Math.floor((place * this.#allowedMs) / tookMs))
  }
}

function newTopic(): Topic {
  const flightsMax = Number.POSITIVE_INFINITY
  return { flights: 0, flightsMax, answers: 0, answersBefore: 0, activeAt: 0, waitLimitMs: STALL.minMs }
}

function add<One extends FlightWindow>(lines: Map<string, One>, name: string, line: One): One {
  if (lines.size % LINES_MAX === 0) {
    for (const [other, { flights }] of lines) if (flights === 0) lines.delete(other)
  }
  lines.set(name, line)
  return line
}
