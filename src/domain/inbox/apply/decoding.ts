/**
 * Decoding: waits for a `decode` or `schema` that returns a promise. That happens before the transaction, so a schema registry that does not
 * answer holds no connection of the pool.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import type { StandardSchema } from '../../../shared/standard-schema.ts'
import { bounded } from '../../../shared/waiting.ts'
import type { StopSource } from '../../transaction/run-transaction.ts'
import type { Envelope } from '../message/envelope.ts'

export interface SchemaSettings {
  readonly schema?: StandardSchema | undefined
  /** The topics that a listener skips, whatever their bodies are. */
  readonly retired?: readonly string[]
}

export function schemaFor({ schema, retired }: SchemaSettings, type: string): StandardSchema | undefined {
  return schema === undefined || retired?.includes(type) === true ? undefined : schema
}

/** Never rejects. Afterwards each message has its body, or is `undecodable` or `notDecoded`. */
export async function decodeBodies(
  envelopes: readonly Envelope[],
  settings: SchemaSettings,
  timeoutMs: number,
  stop: StopSource,
): Promise<void> {
  const pending = envelopes.flatMap(({ message }) => {
    const schema = schemaFor(settings, message.type)
    return (schema === undefined ? message.startDecoding() : message.startChecking(schema)) ?? []
  })
  if (pending.length === 0) return
  let onStop = () => {}
  const ended = new Promise<unknown>((resolve) => {
    onStop = () => resolve(undefined)
    void Promise.all(pending).then(resolve)
  })
  stop.listen(onStop)
  await bounded(ended, timeoutMs)
  stop.ignore(onStop)
  let late: Error | undefined
  for (const { message } of envelopes) {
    if (!message.isDecoding) continue
    late ??= inOwnWords(
      new Error(
        `${settings.schema === undefined ? 'decode' : 'decode or schema'} has not ended after ${timeoutMs} ms (handlerTimeoutMs)`,
      ),
    )
    message.notDecoded = { error: late, isLate: true }
  }
}
