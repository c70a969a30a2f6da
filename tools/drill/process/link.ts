/**
 * Link: forwards one connection of the handler's process to its server, piece by piece.
 *
 * Before a step and after its answer the link waits for a decision, and holds all further bytes in that direction.
 * Bytes that a process has already sent are not affected if it dies in the meantime.
 *
 * @module
 */

import type { Socket } from 'node:net'
import type { Codec, Step } from '../wire/codec.ts'

export type Side = 'before' | 'after'

/** At a step: forward the bytes, reset the connection, or make the server refuse with a SQLSTATE. */
export type Decision = 'pass' | 'reset' | { readonly refuse: string }

export type Decide = (step: Step, side: Side) => Decision | Promise<Decision>

export interface Link {
  readonly codec: Codec
  /** Steps that are sent and not yet answered. */
  readonly waiting: number
  readonly closed: Promise<void>
  /** Closes the server's side. The client notices at its next step. */
  abandon(): void
  /** Resets both sides. */
  reset(): void
}

/**
 * @param decide - If it fails, the connection is reset. It must report its own error.
 * @param onBytes - Called for each packet of either side.
 */
export function link(client: Socket, server: Socket, codec: Codec, decide: Decide, onBytes: () => void): Link {
  let waiting = 0
  let over = false
  let abandoned = false
  /** Lets the client's bytes go on after a step that is forwarded alone. */
  let goOn = (): void => {}
  let isEnding = false
  const reset = (): void => {
    over = true
    goOn()
    client.resetAndDestroy()
    // Not a reset, so that the bytes already forwarded still arrive.
    server.end()
  }
  const write = (to: Socket, bytes: Buffer): Promise<void> =>
    new Promise((resolve) => {
      if (bytes.length === 0 || !to.writable || (abandoned && to === client)) resolve()
      else to.write(bytes, () => resolve())
    })

  const fromClient = async (bytes: Buffer): Promise<void> => {
    for (const piece of codec.fromClient(bytes)) {
      if (over) return
      const { asks } = piece
      if (asks === undefined) {
        await write(server, piece.bytes)
        continue
      }
      waiting += 1
      const decision = await decide(asks, 'before')
      // A write to a peer that has closed the connection causes a reset.
      if (decision === 'reset' || abandoned) return reset()
      const out = typeof decision === 'object' ? codec.refuse?.(asks, decision.refuse) : piece.bytes
      const answered = piece.alone === true && !isEnding ? new Promise<void>((resolve) => (goOn = resolve)) : undefined
      await write(server, out ?? piece.bytes)
      await answered
      if (piece.oneWay === true) {
        asks.answer = { text: 'sent', failed: false, durable: true, inTransaction: false }
        waiting -= 1
        if ((await decide(asks, 'after')) === 'reset') return reset()
      }
    }
  }
  const fromServer = async (bytes: Buffer): Promise<void> => {
    for (const { bytes: part, asks, answers } of codec.fromServer(bytes)) {
      if (over) return
      if (asks !== undefined && (await decide(asks, 'before')) === 'reset') return reset()
      if (answers !== undefined) {
        if (asks === undefined) waiting -= 1
        if ((await decide(answers, 'after')) === 'reset') return reset()
        if (asks === undefined) goOn()
      }
      await write(client, part)
    }
  }

  let clientQueue = Promise.resolve()
  let serverQueue = Promise.resolve()
  client.on('data', (bytes: Buffer) => {
    onBytes()
    clientQueue = clientQueue.then(() => fromClient(bytes)).catch(reset)
  })
  server.on('data', (bytes: Buffer) => {
    onBytes()
    serverQueue = serverQueue.then(() => fromServer(bytes)).catch(reset)
  })
  // The end of a connection is forwarded after the bytes that are queued.
  const stopWaiting = (): void => {
    isEnding = true
    goOn()
  }
  const clientGone = (): void => {
    // A step may be queued after a blocking command, which must not outlive its client and take a message.
    void serverQueue.then(stopWaiting)
    void clientQueue.then(() => server.end())
  }
  const serverGone = (): void => void serverQueue.then(stopWaiting).then(() => abandoned || client.end())
  client
    .on('end', clientGone)
    .on('close', clientGone)
    .on('error', () => {})
  server
    .on('end', serverGone)
    .on('close', serverGone)
    .on('error', () => {})
  // A side may have ended before the protocol was known. Its first packet is queued in this turn of the event loop.
  if (client.readableEnded || client.destroyed) setImmediate(clientGone)
  if (server.readableEnded || server.destroyed) setImmediate(serverGone)
  return {
    codec,
    get waiting() {
      return over || client.destroyed ? 0 : waiting
    },
    closed: Promise.all([gone(client), gone(server)]).then(() => {}),
    abandon() {
      abandoned = true
      server.end()
    },
    reset,
  }
}

function gone(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    if (socket.destroyed) resolve()
    else socket.once('close', () => resolve())
  })
}
