/**
 * One connection through the TCP proxy: the client's socket, the server's socket, and the faults between them.
 *
 * @module
 */

import type { Socket } from 'node:net'

export interface TcpLink {
  /** Resolves when both sides are gone. */
  readonly closed: Promise<void>
  /** The client's latest bytes in lower case, for patterns that span packets. */
  readonly tail: string
  /** Passes bytes on to the server; `sent` is called when they have left. */
  deliver(bytes: Buffer, sent?: () => void): void
  /** From now on the server's answers are dropped; `first` is called at the first one. */
  dropAnswers(first: () => void): void
  /** Holds back these bytes and all later ones of the client, including the end of its connection. */
  keepBack(bytes: Buffer): void
  /** Delivers the bytes that were held back, then continues as before. */
  letGo(): void
  /** Stops all traffic; neither side notices if the other disconnects. */
  silence(): void
  /** Resets the client's side only; the server's side is closed cleanly. */
  resetClient(): void
  /** Resets both sides. */
  reset(): void
}

/** Characters that `tail` keeps; a text pattern cannot be longer. */
export const TAIL_CHARS = 64

/** Joins the two sockets. `onPacket` sees each packet of the client first and returns true when it has dealt with it. */
export function tcpLink(client: Socket, server: Socket, onPacket: (link: TcpLink, packet: Buffer) => boolean): TcpLink {
  let tail = ''
  let kept: Buffer[] | undefined
  let clientEnded = false
  let silent = false
  let onDropped: (() => void) | undefined

  const pass = (from: Socket, to: Socket, bytes: Buffer, sent?: () => void): void => {
    if (!to.writable) return
    if (!to.write(bytes, sent)) {
      from.pause()
      to.once('drain', () => from.resume())
    }
  }
  const link: TcpLink = {
    closed: Promise.all([gone(client), gone(server)]).then(() => {}),
    get tail() {
      return tail
    },
    deliver: (bytes, sent) => pass(client, server, bytes, sent),
    dropAnswers(first) {
      onDropped = () => {
        onDropped = () => {}
        first()
      }
    },
    keepBack(bytes) {
      kept = [bytes]
    },
    letGo() {
      const bytes = Buffer.concat(kept ?? [])
      kept = undefined
      pass(client, server, bytes)
      if (clientEnded) server.end()
    },
    silence() {
      silent = true
    },
    resetClient: () => reset(client),
    reset() {
      reset(client)
      reset(server)
    },
  }

  client.on('data', (packet: Buffer) => {
    if (silent) return
    if (kept !== undefined) {
      kept.push(packet)
      return
    }
    if (!onPacket(link, packet)) link.deliver(packet)
    tail = (tail + packet.toString('latin1').toLowerCase()).slice(-TAIL_CHARS)
  })
  server.on('data', (packet: Buffer) => {
    if (silent) return
    if (onDropped === undefined) pass(server, client, packet)
    else onDropped()
  })
  const clientIsGone = (): void => {
    clientEnded = true
    if (!silent && kept === undefined) server.end()
  }
  const serverIsGone = (): void => {
    if (!silent && onDropped === undefined) client.end()
  }
  client.on('end', clientIsGone).on('close', clientIsGone).on('error', ignore)
  server.on('end', serverIsGone).on('close', serverIsGone).on('error', ignore)
  return link
}

/** Node.js may never close a socket that is reset while it sends its FIN, and then spins instead of exiting. */
function reset(socket: Socket): void {
  if (socket.connecting || (socket.writableEnded && !socket.writableFinished)) socket.destroy()
  else socket.resetAndDestroy()
}

function gone(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.once('close', () => resolve()))
}

const ignore = (): void => {}
