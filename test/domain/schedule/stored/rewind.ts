import { engineOf } from '../../../../src/domain/operation/engine.ts'
import { inOwnTransaction, pagesOf, schedulesIn } from '../../../../src/domain/schedule/stored/rows.ts'
import { stateOf, storedPositionOf } from '../../../../src/domain/schedule/stored/stored-position.ts'

/** Makes the stored schedules of a kind look as if no worker had run since `atMs`. */
export async function rewind(once: object, kind: string, atMs: number): Promise<void> {
  const engine = engineOf('rewind', once)
  const store = await schedulesIn(engine.store)
  for await (const rows of pagesOf(engine.store, { kind })) {
    const moves = rows.map((row) => ({
      ...stateOf(row.id, { ...storedPositionOf(row), at: new Date(atMs) }, atMs),
      from: row.token,
    }))
    await inOwnTransaction(engine, (tx) => store.moveIn(tx, moves))
  }
}
