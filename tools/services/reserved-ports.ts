/**
 * Ports that stay ours while nothing listens on them. A node of a broker binds its ports seconds after they were chosen,
 * and again after each restart; a proxy lets go of its port while it refuses. A port that the system had called free
 * could go to another server or to an outgoing connection in that time.
 *
 * So the ports come in blocks from below the range that systems hand out, and this process listens on the first port
 * of its block until it releases it. That keeps the servers of other processes away from the block.
 *
 * @module
 */

import { randomInt } from 'node:crypto'
import { createServer, type Server } from 'node:net'
import { freePort } from './postgres.ts'

interface Range {
  readonly firstPort: number
  readonly blocks: number
  readonly blockPorts: number
}

/** 26000 to 29999: above RabbitMQ's own 25672, below the node ports of Kubernetes. */
const NODES: Range = { firstPort: 26_000, blocks: 1_000, blockPorts: 4 }
/** 12000 to 19999. */
const PROXIES: Range = { firstPort: 12_000, blocks: 4_000, blockPorts: 2 }

export interface ReservedPort {
  readonly port: number
  readonly release: () => void
}

export interface NodePorts extends ReservedPort {
  readonly distPort: number
  readonly epmdPort: number
}

/** Reserves the ports of a node: the first unused block from `firstBlock` on. */
export async function reservePorts(firstBlock?: number): Promise<NodePorts> {
  const { port, release } = await reserveBlock(NODES, firstBlock)
  return { port, distPort: port + 1, epmdPort: port + 2, release }
}

/** Reserves the port of a proxy. */
export const reserveProxyPort = (): Promise<ReservedPort> => reserveBlock(PROXIES)

async function reserveBlock(range: Range, firstBlock = randomInt(range.blocks)): Promise<ReservedPort> {
  const { firstPort, blocks, blockPorts } = range
  for (let tried = 0; tried < blocks; tried += 1) {
    const first = firstPort + ((firstBlock + tried) % blocks) * blockPorts
    const lock = await listenOn(first)
    if (lock === undefined) continue
    try {
      for (let port = first + 1; port < first + blockPorts; port += 1) await freePort(port)
      return { port: first + 1, release: () => void lock.close() }
    } catch {
      lock.close()
    }
  }
  throw new Error(`no ${blockPorts} ports in a row are free on 127.0.0.1 from ${firstPort} on`)
}

function listenOn(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy()).unref()
    server.once('error', () => resolve(undefined))
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => resolve(server))
  })
}
