/**
 * Abort: decides when a call of the client is aborted. All users of a client share one connection, which stalls in two ways.
 *
 * The client does not fail a token request that was in flight at a cut, and reconnects only after that request has ended (60 s).
 * So a cut aborts the call. But an abort while the client opens its connection leaves that connection half open, and each later
 * call then times out. So an abort waits until the opening has ended.
 *
 * @module
 */

import { setMaxListeners } from 'node:events'
import { type BusClient, connectionOf } from './client.ts'

/** In this time a call that notices the cut fails by itself, with the better reason. */
const DELAY_MS = 10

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
  }
  const abort = () => {
    const current = connectionOf(client)
    if (current?.isOpen() === false && current.actionInitiated > 0) return abortSoon()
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
