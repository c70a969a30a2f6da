/**
 * Window: one fault at one place of a handler, with its name and its token.
 *
 * @module
 */

import type { Side } from '../process/link.ts'
import { type BoundaryName, boundaryText } from './boundary.ts'

/** A fault at a boundary. */
export type BoundaryFault =
  /** SIGKILL. */
  | 'kill'
  /** The connection is reset before the step reaches the server. */
  | 'reset'
  /** The server executes the step, and the connection is reset instead of its answer. */
  | 'lost'
  /** The server executes the step, and its answer is held back for longer than the handler waits. */
  | 'timeout'
  /** The server refuses it: SQLSTATE 40001. */
  | 'serialization'
  /** The server refuses it: SQLSTATE 40P01. */
  | 'deadlock'
  /** Another process gets the same delivery while this one is held here. */
  | 'during'
  /** SIGSTOP for longer than the lease; another process gets the same delivery; SIGCONT. */
  | 'pause'
  /** PostgreSQL is restarted. */
  | 'restart'
  /** RabbitMQ is restarted. */
  | 'broker-restart'

/** A fault in the way the deliveries arrive. */
export type DeliveryFault =
  | 'none'
  /** The same delivery three times at once. */
  | 'at-once'
  /** The same delivery again after it has settled, to the same process and to a new one. */
  | 'again'
  /** The same delivery again after `expire` has run. */
  | 'retention'
  /** Another payload under the same key. */
  | 'other-payload'
  /** The deliveries in the opposite order. */
  | 'reorder'
  /** One of several deliveries without the others. */
  | 'alone'
  /** One delivery after another; both must have all their effects. */
  | 'behind'

export type Fault = BoundaryFault | DeliveryFault

/** A boundary, and the side of it at which the fault is injected. */
export interface At extends BoundaryName {
  readonly position: number
  readonly side: Side
}

export interface Injection {
  readonly fault: BoundaryFault
  readonly at: At
}

export interface Window {
  readonly fault: Fault
  readonly at?: At | undefined
  /** For `alone` and `behind`: which of the drill's deliveries, in their order, from 0. */
  readonly deliveries?: readonly number[] | undefined
  /** A second fault, for the process that recovers from the first. */
  readonly second?: (Injection & { /** Process that it hits, from 1. */ readonly actor: number }) | undefined
}

const WORDS: Readonly<Record<Fault, string>> = {
  kill: 'kill',
  reset: 'connection reset',
  lost: 'answer lost',
  timeout: 'time-out',
  serialization: 'serialization failure',
  deadlock: 'deadlock',
  during: 'delivered twice',
  pause: 'paused beyond the lease',
  restart: 'PostgreSQL restart',
  'broker-restart': 'RabbitMQ restart',
  none: 'no fault',
  'at-once': 'delivered three times at once',
  again: 'delivered again',
  retention: 'delivered again after retention',
  'other-payload': 'other payload under the same key',
  reorder: 'delivered in another order',
  alone: 'alone',
  behind: 'behind',
}

/** The fault in words: `answer lost`. */
export const faultText = (fault: Fault): string => WORDS[fault]

/** `kill before sql:3:insert into orders`. */
export function windowName({ fault, at, second, deliveries = [] }: Window): string {
  if (deliveries.length > 0) {
    const [first = '', later] = deliveries.map((delivery) => `delivery ${delivery + 1}`)
    return later === undefined ? `${first} alone` : `${later} behind ${first}`
  }
  const first = injectionName(WORDS[fault], at)
  return second === undefined
    ? first
    : `${first}, then ${injectionName(WORDS[second.fault], second.at)} in process ${second.actor}`
}

const injectionName = (words: string, at: At | undefined): string =>
  at === undefined ? words : `${words} ${at.side} ${boundaryText(at)}`

const TOKEN = /^d1\.([\w-]+)$/

/** Names a window and its file for `drill replay`. @param path - As the user would write it. */
export function tokenOf(path: string, window: Window): string {
  return `d1.${Buffer.from(JSON.stringify([path, window])).toString('base64url')}`
}

/** @throws {TypeError} The token is invalid. */
export function readToken(token: string): { readonly path: string; readonly window: Window } {
  try {
    const [, text = ''] = TOKEN.exec(token) ?? []
    const [path, window] = JSON.parse(Buffer.from(text, 'base64url').toString()) as [string, Window]
    if (typeof path === 'string' && window.fault in WORDS) return { path, window }
  } catch {
    // Reported below.
  }
  throw new TypeError('this is not a token of a drill; the report of a failed window shows it after `drill replay`')
}
