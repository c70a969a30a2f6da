/**
 * Ports of a private RabbitMQ node. A node binds them seconds after they were chosen, and again after each restart. A
 * port that the system had called free could go to another node or to an outgoing connection in that time.
 *
 * So the ports come in blocks from below the range that systems hand out, and this process listens on the first port
 * of its block until the node is stopped. That keeps the nodes of other processes away from the block.
 *
 * @module
 */

import { randomInt } from 'node:crypto'
import { createServer, type Server } from 'node:net'
import { freePort } from './postgres.ts'

/** 26000 to 29999: above RabbitMQ's own 25672, below the node ports of Kubernetes. */
const FIRST_PORT = 26_000
const BLOCKS = 1_000
const BLOCK_PORTS = 4

export interface NodePorts {
  readonly port: number
  readonly distPort: number
  readonly epmdPort: number
  release(): void
}

/** Reserves the first unused block from `firstBlock` on. */
export async function reservePorts(firstBlock: number = randomInt(BLOCKS)): Promise<NodePorts> {
  for (let tried = 0; tried < BLOCKS; tried += 1) {
    const first = FIRST_PORT + ((firstBlock + tried) % BLOCKS) * BLOCK_PORTS
    const lock = await listenOn(first)
    if (lock === undefined) continue
    try {
      const [port, distPort, epmdPort] = [
        await freePort(first + 1),
        await freePort(first + 2),
        await freePort(first + 3),
      ]
      return { port, distPort, epmdPort, release: () => void lock.close() }
    } catch {
      lock.close()
    }
  }
  throw new Error(`no ${BLOCK_PORTS} ports in a row are free on 127.0.0.1 from ${FIRST_PORT} on`)
}

function listenOn(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy()).unref()
    server.once('error', () => resolve(undefined))
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => resolve(server))
  })
}
