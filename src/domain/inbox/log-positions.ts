/**
 * Log positions: where the readers of a log have begun, and how far they have come. The store keeps both, because a broker forgets
 * the positions of an idle reader. Neither depends on the consumer's name, so a renamed consumer keeps them.
 *
 * @module
 */

import type { LogPositions, PartPositions } from '../../contracts/broker/contract.ts'
import { isOnceError } from '../../shared/errors.ts'
import { resultOfError } from '../operation/call-event.ts'
import type { Engine } from '../operation/engine.ts'
import { readCheckpoint, runChunk } from '../progress/chunk.ts'
import { isStoreUnavailable } from './apply/attempt.ts'
import { markId } from './message/identity.ts'

interface Reached {
  readonly format: 1
  readonly positions: PartPositions
}

const WRITE = { whenInProgress: 'wait', waitMs: 5_000, timeoutMs: 5_000 } as const

const streamOf = (kind: 'start' | 'reached', name: string) => ({
  scope: 'effectively-once',
  name: `${kind} ${markId('', '', name)}`,
})

/** @param refused - Called if the store works and still refuses, as for a missing right. That must not stop the consumer. */
export function logPositions<Tx>(engine: Engine<Tx>, refused: (error: unknown) => void): LogPositions {
  const unlessPassing = (error: unknown): undefined => {
    // A missing right has this code too.
    const isOutage = isStoreUnavailable(error) && !isOnceError(error, 'SCHEMA_MISSING')
    if (isOutage || resultOfError(error) === 'busy') throw error
    refused(error)
  }
  return {
    async start<Value>(name: string, make: () => Promise<Value>) {
      const stream = streamOf('start', name)
      const known = await readCheckpoint<Tx, Value>(engine, stream)
      if (known.position !== undefined) return known.position
      const made = await make()
      const { position } = await runChunk<Tx, Value>(engine, { ...stream, ...WRITE }, (at) =>
        at.position === undefined ? made : undefined,
      )
      return position ?? made
    },

    async reached(name) {
      const known = await readCheckpoint<Tx, Reached>(engine, streamOf('reached', name)).catch(unlessPassing)
      return known?.position?.positions
    },

    async reach(name, positions) {
      await runChunk<Tx, Reached>(engine, { ...streamOf('reached', name), ...WRITE }, (at) => ({
        format: 1,
        positions: { ...at.position?.positions, ...positions },
      })).catch(unlessPassing)
    },
  }
}
