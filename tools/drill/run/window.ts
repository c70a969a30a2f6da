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

/** Whether the process gets an error from a fault at a boundary. After the other faults it is dead, or only slow. */
export const raisesError = (fault: Fault): boolean => fault !== 'kill' && fault !== 'during' && fault !== 'pause'

/** A boundary, and the side of it at which the fault is injected. */
export interface At extends BoundaryName {
  readonly position: number
  readonly side: Side
  /** For a statement of a background poller. It places the fault instead of `nth`. */
  readonly busy?: Busy | undefined
}

/** A place that does not depend on the number of empty polls. */
export interface Busy {
  /** Among the steps of this name that found work, from 1. */
  readonly nth: number
  /** If it is not yet known there whether the poll finds work: how many deliveries must have their answer. */
  readonly told?: number | undefined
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

const isFault = (text: string): text is Fault => Object.hasOwn(WORDS, text)

const DELIVERY_FAULTS: readonly Fault[] = [
  'none',
  'at-once',
  'again',
  'retention',
  'other-payload',
  'reorder',
  'alone',
  'behind',
] satisfies DeliveryFault[]

const needsBoundary = (fault: Fault): boolean => !DELIVERY_FAULTS.includes(fault)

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

function injectionName(words: string, at: At | undefined): string {
  if (at === undefined) return words
  // Results are kept by name, and the text of an HTTP call has no position.
  const call = at.kind === 'http' && at.nth > 1 ? ` (call ${at.nth})` : ''
  return `${words} ${at.side} ${boundaryText(at)}${call}`
}

const AT = String.raw`(before|after):(\w+):(\d+)(?:\.(\d+(?:\.\d+){0,2}))?:([^:]*)`
const TOKEN = new RegExp(
  String.raw`^d2:([^:]+):([a-z-]+)(?::(\d+(?:\.\d+)*))?(?::(${AT})(?::(\d+):([a-z-]+):(${AT}))?)?$`,
)

interface Named {
  readonly path: string
  readonly window: Window
}

/**
 * Names a window and its file for `drill replay`, in characters that a shell leaves alone:
 * `d2:orders.drill.ts:kill:after:sql:2:insert+into+orders`.
 *
 * @param path - As the user would write it.
 */
export function tokenOf(path: string, { fault, at, deliveries = [], second }: Window): string {
  return [
    'd2',
    encoded(path),
    fault,
    ...(deliveries.length === 0 ? [] : [deliveries.map((delivery) => delivery + 1).join('.')]),
    ...(at === undefined ? [] : [atText(at)]),
    ...(second === undefined ? [] : [second.actor, second.fault, atText(second.at)]),
  ].join(':')
}

/** @throws {TypeError} The token is invalid. */
export function readToken(token: string): Named {
  try {
    const { path, window } = read(token)
    if (isFault(window.fault) && isFault(window.second?.fault ?? 'none')) return { path, window }
  } catch {
    // Reported below.
  }
  throw new TypeError('this is not a token of a drill; the report of a failed window shows it after `drill replay`')
}

function read(token: string): Named {
  const [, path = '', fault = '', deliveries, at, ...rest] = TOKEN.exec(token) ?? []
  const [actor, secondFault, secondAt] = rest.slice(5)
  const window: Window = {
    fault: fault as Window['fault'],
    ...(deliveries === undefined ? {} : { deliveries: deliveries.split('.').map((number) => Number(number) - 1) }),
    ...(at === undefined ? {} : { at: readAt(at) }),
    ...(secondAt === undefined
      ? {}
      : { second: { fault: secondFault as BoundaryFault, at: readAt(secondAt), actor: Number(actor) } }),
  }
  // Without this check, a token that was cut off would run without its fault, and pass.
  if (needsBoundary(window.fault) !== (at !== undefined)) throw new TypeError('incomplete token')
  return { path: decoded(path), window }
}

function atText({ side, kind, position, nth, busy, label }: At): string {
  const numbers =
    nth === 1 && busy === undefined ? [position] : [position, nth, busy?.nth ?? [], busy?.told ?? []].flat()
  return [side, kind, numbers.join('.'), encoded(label)].join(':')
}

function readAt(text: string): At {
  const [, side, kind, position, numbers = '1', label = ''] = new RegExp(AT).exec(text) ?? []
  const [nth, busyNth, told] = numbers.split('.').map(Number)
  const busy = busyNth === undefined ? {} : { busy: { nth: busyNth, told } }
  return { kind, label: decoded(label), nth, position: Number(position), side, ...busy } as At
}

function encoded(text: string): string {
  const escape = (character: string): string => Buffer.from(character).toString('hex').replaceAll(/../g, '%$&')
  return text.replaceAll(/[^\w./ -]/gu, escape).replaceAll(' ', '+')
}

const decoded = (text: string): string => decodeURIComponent(text.replaceAll('+', ' '))
