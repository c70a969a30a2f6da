/**
 * Lanes: the parties of a run, from left to right in its picture.
 *
 * @module
 */

import type { RunEvent } from '../../run/event.ts'

export const SENDER = 'Sender'
export const DATABASE = 'Database'
export const BROKER = 'Broker'

/** Further processes and services share the last lane of their kind, so that a phone has room for all lanes. */
const PROCESS_LANES_MAX = 4
const SERVICE_LANES_MAX = 2

const SERVERS: Readonly<Record<string, string>> = { sql: DATABASE, redis: 'Redis', amqp: BROKER }
/** The protocol of a socket shows only in the start of its labels. */
const SOCKETS = [
  ['send mail', 'Mail'],
  ['MySQL', 'MySQL'],
] as const

export interface Lanes {
  readonly names: readonly string[]
  process(actor: number): string
  /** The lane that receives a step. */
  server(step: RunEvent): string
}

export function lanesOf(events: readonly RunEvent[]): Lanes {
  const actors = [...new Set(events.map(({ actor }) => actor))].filter((actor) => actor > 0).sort((a, b) => a - b)
  const shared = actors.length > PROCESS_LANES_MAX ? (actors[PROCESS_LANES_MAX - 1] ?? 0) : Number.POSITIVE_INFINITY
  const process = (actor: number): string => (actor < shared ? `Process ${actor}` : `Process ${shared}+`)

  const steps = events.filter(({ kind }) => kind === 'step')
  const hosts = [...new Set(steps.flatMap(({ service }) => (service === 'provider' ? [] : (service ?? []))))]
  const server = ({ boundary, service = '' }: RunEvent): string => {
    const known = service === 'provider' ? 'Provider' : SERVERS[boundary?.kind ?? '']
    if (known !== undefined) return known
    if (boundary?.kind === 'socket') return SOCKETS.find(([start]) => boundary.label.startsWith(start))?.[1] ?? 'Other'
    if (hosts.length < 2) return 'Service'
    const number = Math.min(hosts.indexOf(service) + 1, SERVICE_LANES_MAX)
    return number === SERVICE_LANES_MAX && hosts.length > number ? `Service ${number}+` : `Service ${number}`
  }

  const publishes = events.some(({ kind, actor }) => kind === 'delivery' && actor === 0)
  const used = new Set(steps.map(server))
  const servers = [...Object.values(SERVERS).filter((name) => used.has(name)), ...used]
  // A message passes the broker on its way to a process.
  const names = new Set([SENDER, ...(publishes ? [BROKER] : []), ...actors.map(process), ...servers])
  return { names: [...names], process, server }
}
