/**
 * First packet: waits until either side of a new connection speaks. Mail and MySQL servers speak first; with HTTP and
 * Redis the client does.
 *
 * @module
 */

import type { Socket } from 'node:net'

export interface FirstPacket {
  readonly speaker: 'client' | 'server'
  /** Empty if the connection ended first. */
  readonly bytes: Buffer
}

/** A Redis client needs no server at its address, because it gets the run's Redis. It has this long to speak. */
const UNREACHABLE_MS = 1_000

/** Leaves both sockets paused. The packet is not read again from its socket. */
export function firstPacket(client: Socket, server: Socket): Promise<FirstPacket> {
  return new Promise((resolve) => {
    let timer: NodeJS.Timeout | undefined
    const done = (speaker: FirstPacket['speaker'], bytes: Buffer): void => {
      clearTimeout(timer)
      client.pause().off('data', fromClient).off('end', ended).off('close', ended)
      server.pause().off('data', fromServer).off('end', ended).off('error', unreachable)
      resolve({ speaker, bytes })
    }
    const fromClient = (bytes: Buffer): void => done('client', bytes)
    const fromServer = (bytes: Buffer): void => done('server', bytes)
    const ended = (): void => done('server', Buffer.alloc(0))
    const unreachable = (): void => {
      timer = setTimeout(ended, UNREACHABLE_MS)
    }
    client.on('data', fromClient).on('end', ended).on('close', ended).resume()
    server.on('data', fromServer).on('end', ended).once('error', unreachable)
    if (client.destroyed || client.readableEnded) ended()
  })
}
