/**
 * The routes and loops of this process for its row, with their counts since the previous row.
 *
 * @module
 */

import type { ProcessPart } from '../../contracts/store/process-rows.ts'
import type { Tallied } from '../../shared/events/counters.ts'
import type { Reporter } from '../../shared/reporter.ts'
import type { Registry, RunningPart } from '../../shared/running-parts.ts'
import { bounded } from '../../shared/waiting.ts'

interface RouteTotals {
  readonly route: string
  readonly name: string
  readonly requests: number
  readonly replayed: number
  readonly refused: Readonly<Record<string, number>>
}

export interface RoutesAndLoopsHost {
  readonly reporter: Reporter
  readonly registry: Registry
  readonly routeCounts: ReadonlyMap<string, RouteTotals>
}

type Named = Pick<ProcessPart, 'part' | 'name'>
type Facts = Named & Partial<ProcessPart>

const NAME_CHARS_MAX = 200
/** RabbitMQ and Kafka open a connection for each question. */
const QUEUES_MAX = 20
const DEPTH_MS = 5_000
const LISTENER = 'listener:'

export class RoutesAndLoops {
  readonly #host: RoutesAndLoopsHost
  /** The totals of each route in the previous row. */
  readonly #before: Map<string, Record<string, number>> = new Map()

  constructor(host: RoutesAndLoopsHost) {
    this.#host = host
  }

  /** True if no loop runs, and no request has come or hangs. */
  areIdle(): boolean {
    const { registry, routeCounts, reporter } = this.#host
    const hangs = [...(reporter.events.tally.parts.get('route')?.values() ?? [])].some((one) => one.hanging.size > 0)
    const isUsed = ({ route, requests }: RouteTotals) => requests !== this.#before.get(route)?.['requests']
    return registry.parts.length === 0 && !hangs && ![...routeCounts.values()].some(isUsed)
  }

  /** Resets the counts. The parts that an operator looks for come first. */
  async take(signal: AbortSignal): Promise<ProcessPart[]> {
    const loops = this.#host.registry.parts
    const facts = [...loops.flatMap(statesOf), ...this.#routes(), ...this.#tallied()]
    const asked = loops.filter(({ depth }) => depth !== undefined).slice(0, QUEUES_MAX)
    facts.push(...(await Promise.all(asked.map((loop) => queueOf(loop, signal)))).flat())
    const parts = new Map<string, ProcessPart>()
    for (const one of facts) {
      const key = `${one.part} ${one.name}`
      parts.set(key, { counts: {}, ...parts.get(key), ...one, name: shortened(one.name) })
    }
    return [...parts.values()].sort((one, other) => rankOf(one) - rankOf(other))
  }

  /** Routes with one name are summed up. */
  #routes(): Facts[] {
    const byName = new Map<string, Record<string, number>>()
    for (const { route, name, requests, replayed, refused } of this.#host.routeCounts.values()) {
      const totals = { requests, replayed, refused: Object.values(refused).reduce((sum, count) => sum + count, 0) }
      const before = this.#before.get(route)
      this.#before.set(route, totals)
      const counts = byName.get(name) ?? {}
      byName.set(name, counts)
      for (const [event, total] of Object.entries(totals)) {
        const added = total - (before?.[event] ?? 0)
        if (added > 0) counts[event] = (counts[event] ?? 0) + added
      }
    }
    return Array.from(byName, ([name, counts]) => ({ part: 'route', name, counts }))
  }

  *#tallied(): Iterable<Facts> {
    for (const [part, names] of this.#host.reporter.events.tally.parts) {
      for (const [name, tallied] of names) {
        const isListener = part === 'consumer' && name.startsWith(LISTENER)
        const named: Named = isListener ? { part: 'listener', name: name.slice(LISTENER.length) } : { part, name }
        yield { ...named, ...(part !== 'route' && { counts: tallied.counts }), ...hangingOf(tallied) }
        tallied.counts = {}
        if (tallied.hanging.size === 0) names.delete(name)
      }
    }
  }
}

function statesOf(loop: RunningPart): Facts[] {
  const { kind, name } = loop
  const state = loop.state()
  const relay = { part: 'relay', name: '', state } as const
  if (kind === 'relay') return [relay]
  if (kind === 'consumer') return [{ part: kind, name, state, ...sourceOf(loop) }]
  if (kind === 'schedule') return [{ part: kind, name, state }]
  const each = (part: 'worker' | 'listener') => name.split(',').map((one) => ({ part, name: one, state }))
  return kind === 'worker' ? each(kind) : [...each('listener'), relay]
}

/** A source of the application has no places, and is named only while its consumer holds deliveries. */
function sourceOf(loop: RunningPart): Pick<ProcessPart, 'places' | 'broker' | 'held'> {
  const places = loop.places?.slice(0, QUEUES_MAX).map(shortened) ?? []
  const held = { queue: labelOf(loop, loop.isLog === true), count: loop.unacknowledged?.() ?? 0 }
  if (places.length > 0) return { places, broker: loop.broker && shortened(loop.broker), held }
  return held.count > 0 ? { held } : {}
}

/** Each reader of a log has its own position, so another reader says nothing about this one. */
function labelOf({ name, queue = name }: RunningPart, isLog: boolean): string {
  return shortened(isLog ? `${name} on ${queue}` : queue)
}

function hangingOf({ hanging }: Tallied): Pick<ProcessPart, 'hanging' | 'hangingMs'> {
  const [oldest] = hanging
  return oldest ? { hanging: hanging.size, hangingMs: Math.round(performance.now() - oldest.sinceMs) } : {}
}

/** Empty if the broker does not answer. The consumer reports such a broker. */
async function queueOf(loop: RunningPart, stopped: AbortSignal): Promise<Facts[]> {
  const { name, depth } = loop
  const late = new AbortController()
  try {
    const answer = await bounded(Promise.resolve(depth?.(AbortSignal.any([stopped, late.signal]))), DEPTH_MS)
    if (answer.kind !== 'done') return []
    const { ready, unacknowledged, consumers, lag, stalledMs, unreadTopics, deadLetters } = answer.value ?? {}
    const counts = { ready, unacknowledged, consumers, lag, stalledMs, unreadTopics, deadLetters }
    if (Object.values(counts).every((count) => count === undefined)) return []
    return [{ part: 'consumer', name, queue: { name: labelOf(loop, (lag ?? unreadTopics) !== undefined), ...counts } }]
  } catch {
    return []
  } finally {
    late.abort()
  }
}

function rankOf({ part, state = 'running', counts, hanging, queue }: ProcessPart): number {
  if (hanging !== undefined) return 0
  if (queue !== undefined) return 1
  // A process may have thousands of schedules, or of routes.
  if (part !== 'schedule' && part !== 'route') return 2
  return state !== 'running' || Object.keys(counts).length > 0 ? 3 : 4
}

const shortened = (name: string): string => name.slice(0, NAME_CHARS_MAX)
