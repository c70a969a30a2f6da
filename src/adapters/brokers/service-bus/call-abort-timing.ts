/**
 * Call abort timing: decides when a call of the client is aborted. All users of a client share one connection, which stalls in two ways.
 *
 * The client does not fail a token request that was in flight at a cut, and reconnects only after that request has ended (60 s).
 * So a cut aborts the call. But an abort while the client opens its connection leaves that connection half open, and each later
 * call then times out. So an abort waits until the opening has ended. If an address accepts and stays silent, the client's own
 * time limit leaves it half open too, so the socket of an opening that lasts is cut, after which the client makes a new connection.
 *
 * @module
 */

import { setMaxListeners } from 'node:events'
import { type BusClient, type BusConnection, connectionOf } from './client.ts'
import { watchForDeadConnection } from './dead-connection.ts'

/** In this time a call that notices the cut fails by itself, with the better reason. */
const DELAY_MS = 10
/** From the first abort that has waited for it. */
const OPENING_MS_MAX = 10_000

/** When an abort first waited for each connection. The client opens one only once, and then replaces it. */
const awaitedSince = new WeakMap<BusConnection, number>()

export interface ClientCall {
  readonly abortSignal: AbortSignal
  /** The call has ended. An abort does the same. */
  readonly end: () => void
}

export function beginCall(client: BusClient, signal: AbortSignal): ClientCall {
  const aborting = new AbortController()
  const connection = connectionOf(client)
  let timer: NodeJS.Timeout | undefined
  const end = () => {
    clearTimeout(timer)
    signal.removeEventListener('abort', abortSoon)
    connection?.off('disconnected', abortSoon)
    // The call may have opened a new connection.
    watchForDeadConnection(client)
  }
  const abort = () => {
    const current = connectionOf(client)
    if (current?.isOpen() === false && current.actionInitiated > 0) {
      cutIfSilent(current)
      return abortSoon()
    }
    end()
    aborting.abort()
  }
  const abortSoon = () => {
    clearTimeout(timer)
    timer = setTimeout(abort, DELAY_MS).unref()
  }
  // The client adds a listener for each request, and Node.js warns at the eleventh.
  setMaxListeners(0, aborting.signal)
  if (signal.aborted) aborting.abort()
  else {
    signal.addEventListener('abort', abortSoon)
    connection?.setMaxListeners(0).on('disconnected', abortSoon)
  }
  return { abortSignal: aborting.signal, end }
}

function cutIfSilent(connection: BusConnection): void {
  const since = awaitedSince.get(connection) ?? performance.now()
  awaitedSince.set(connection, since)
  if (performance.now() - since < OPENING_MS_MAX) return
  connection._connection?.socket?.destroy?.(new Error('the address of Service Bus does not answer'))
}

export async function called<T>(
  client: BusClient,
  signal: AbortSignal,
  call: (abortSignal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { abortSignal, end } = beginCall(client, signal)
  try {
    return await call(abortSignal)
  } finally {
    end()
  }
}
