/**
 * Readiness: asks a private server that is starting whether it answers yet.
 *
 * @module
 */

import { connect } from 'node:net'

/** The first bytes of the answer to `greeting`; undefined if the server does not answer. */
export function answerTo(greeting: string, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: '127.0.0.1', timeout: 2_000 })
    const end = (answer?: string) => {
      socket.destroy()
      resolve(answer)
    }
    socket.once('connect', () => socket.write(greeting))
    socket.once('data', (data) => end(data.toString()))
    for (const event of ['error', 'timeout', 'close']) socket.once(event, () => end())
  })
}
