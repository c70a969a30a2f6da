/**
 * Finished responses: those of every server of the process, as the diagnostics channel of `node:http` reports them.
 *
 * @module
 */

import { subscribe } from 'node:diagnostics_channel'

export function subscribeToResponses(look: (finished: unknown) => void): void {
  subscribe('http.server.response.finish', (finished) => {
    try {
      look(finished)
    } catch {
      // The channel also has the requests of other frameworks, and an error here would end the process.
    }
  })
}
