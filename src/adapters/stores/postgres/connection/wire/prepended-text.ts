/**
 * Prepended text: a text of ours that is written just before the driver's next statement, so both take one round trip.
 *
 * The driver sees neither the text nor its answers. So its statement may have any form, and a tracer may wrap `query`.
 *
 * @module
 */

export interface Emitter {
  emit: (event: string, ...details: unknown[]) => boolean
}

/** Takes the server's next answer away from the driver. `end` is called at an error, and after the answer. */
export function takeAnswer(connection: Emitter, end: (error: Error | null) => void): void {
  const { emit } = connection
  connection.emit = (event, ...details) => {
    switch (event) {
      case 'rowDescription':
      case 'dataRow':
      case 'commandComplete':
        return true
      case 'errorMessage':
        end(details[0] as Error)
        return true
      case 'readyForQuery':
        connection.emit = emit
        end(null)
        return true
      default:
        return emit.call(connection, event, ...details)
    }
  }
}
