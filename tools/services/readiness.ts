/**
 * Readiness: asks a private server that is starting whether it answers yet, and one that was killed whether it still listens.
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

/** False only if a connection is refused: a dying server still accepts connections, and then resets them. */
export function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: '127.0.0.1' }, () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'ECONNREFUSED'))
  })
}
