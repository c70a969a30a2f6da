/**
 * Own connections: shows to which servers a function of the drill file writes. Such a function runs in the drill's
 * process, where no connection is redirected, so it may use another Redis than the handler does.
 *
 * @module
 */

import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'

/** The open connections of this process, with the port of their server. */
const open = new Map<Socket, number>()
const listeners = new Set<(socket: Socket, port: number) => void>()
let isWatching = false

/** Call it before the drill file is imported, because a module may connect on import. */
export function watchOwnConnections(): void {
  if (isWatching) return
  isWatching = true
  subscribe('net.client.socket', (message) => {
    const { socket } = message as { readonly socket: Socket }
    socket.once('connect', () => {
      const { remotePort = 0 } = socket
      open.set(socket, remotePort)
      socket.once('close', () => open.delete(socket))
      for (const listener of listeners) listener(socket, remotePort)
    })
  })
}

/** Runs `work`, and calls `onPort` for each server to which this process has written meanwhile. */
export async function withPortsUsed<T>(work: () => T | Promise<T>, onPort: (port: number) => void): Promise<T> {
  const before = [...open].map(([socket, port]) => ({ socket, port, written: socket.bytesWritten }))
  const listener = (socket: Socket, port: number): void => void before.push({ socket, port, written: 0 })
  listeners.add(listener)
  try {
    return await work()
  } finally {
    listeners.delete(listener)
    for (const { socket, port, written } of before) if (socket.bytesWritten > written) onPort(port)
  }
}
