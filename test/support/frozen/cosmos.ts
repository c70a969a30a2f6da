/**
 * Both containers of the stand-in for Cosmos DB as text: the time of writing, then each container with its documents. The
 * relay's stored position stays valid, because containers keep their ids and documents their place in the change feed.
 */
import type { ContainerRequest } from '@azure/cosmos'
import type { CosmosDatabase } from '../azure/cosmos/account.ts'
import type { Document } from '../azure/cosmos/container.ts'
import { joinLines, splitLines } from './lines.ts'

const CONTAINERS = ['orders', 'own'] as const

interface Head {
  readonly container: (typeof CONTAINERS)[number]
  readonly settings: ContainerRequest
  readonly rid: string
  readonly lsn: number
}

type Line = Head | { readonly container: Head['container']; readonly document: Document & { _lsn: number } }

export function dumpCosmos(database: CosmosDatabase): string {
  const lines = CONTAINERS.flatMap((container) => {
    const stored = database.standIn.container(database[container])
    const { settings, rid, lsn, ranges } = stored
    const documents = ranges.flatMap(({ id }) => stored.changes(id, 0, Number.POSITIVE_INFINITY, lsn))
    documents.sort((one, other) => one._lsn - other._lsn)
    return [{ container, settings, rid, lsn }, ...documents.map((document) => ({ container, document }))]
  })
  return joinLines([new Date(), ...lines].map((line) => JSON.stringify(line)))
}

/** Fills an empty database, and sets the stand-in's clock to the time of writing. */
export async function loadCosmos(database: CosmosDatabase, text: string): Promise<void> {
  const [writtenAt, ...lines] = splitLines(text).map((line) => JSON.parse(line)) as [string, ...Line[]]
  database.standIn.aheadMs = Date.parse(writtenAt) - Date.now()
  for (const { container, settings, rid, lsn } of lines.filter((line) => 'settings' in line)) {
    await database.orders.database.containers.createIfNotExists(settings)
    const stored = database.standIn.container(database[container])
    for (const line of lines) {
      if (line.container !== container || !('document' in line)) continue
      const { _lsn, ...document } = line.document
      stored.lsn = _lsn - 1
      await database[container].items.create(document)
    }
    Object.assign(stored, { rid, lsn })
  }
}
