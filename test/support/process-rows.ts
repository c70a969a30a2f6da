/** Rows of processes, without the minute of waiting. */
import { randomUUID } from 'node:crypto'
import type { ProcessSample } from '../../src/contracts/store/process-rows.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import { engineOf } from '../../src/domain/operation/engine.ts'
import { KEEP_MS, SAMPLE_FORMAT } from '../../src/domain/process/read.ts'

/** Does what the timer of `once` does each minute. It writes nothing before a loop has started or a route was used. */
export const sampleNow = (once: object): Promise<void> => engineOf('sampleNow', once).rows.writeNow()

/** Writes the row of an invented process. */
export async function writeRow(
  store: Pick<Store<unknown>, 'processes'>,
  sample: Partial<ProcessSample> = {},
  id: string = randomUUID(),
): Promise<void> {
  const usual = { host: 'web-1', pid: 7, version: '1.0.0', uptimeMs: 60_000, periodMs: 60_000, parts: [], warnings: {} }
  await (await store.processes?.())?.write(id, JSON.stringify({ format: SAMPLE_FORMAT, ...usual, ...sample }), KEEP_MS)
}
