/**
 * Redis client: the drill's own commands to a Redis that it has started. The user's project need not have a client.
 *
 * @module
 */

import { connect } from 'node:net'
import type { Address } from '../process/gateway.ts'
import { commandBytes, isError, readValue, type Value } from '../wire/resp.ts'

const ANSWER_MS = 20_000

/** Returns the reply to the last command. @throws {Error} A command fails, or the server does not answer. */
export async function askRedis({ host, port }: Address, commands: readonly (readonly string[])[]): Promise<Value> {
  const socket = connect({ host, port, signal: AbortSignal.timeout(ANSWER_MS) })
  socket.write(Buffer.concat(commands.map(commandBytes)))
  let bytes = Buffer.alloc(0)
  let replies = 0
  for await (const packet of socket) {
    bytes = Buffer.concat([bytes, packet as Buffer])
    for (let reply = readValue(bytes); reply !== undefined; reply = readValue(bytes)) {
      if (isError(reply)) throw new Error(`the Redis of the run answered: ${reply.text}`)
      replies += 1
      if (replies === commands.length) return reply
      bytes = bytes.subarray(reply.end)
    }
  }
  throw new Error('the Redis of the run closed the connection')
}
