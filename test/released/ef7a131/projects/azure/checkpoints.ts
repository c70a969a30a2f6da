/** A checkpoint store for Event Hubs in a table. Azure's `BlobCheckpointStore` serves as well. */
import type { Checkpoint, CheckpointStore, PartitionOwnership } from '@azure/event-hubs'
import type pg from 'pg'

export async function checkpointsIn(pool: pg.Pool): Promise<CheckpointStore> {
  await pool.query(`create table if not exists hub_partitions (
    reader text, id text, ownership jsonb, checkpoint jsonb, primary key (reader, id))`)
  const readerOf = (one: Checkpoint | PartitionOwnership) => [
    one.fullyQualifiedNamespace,
    one.eventHubName,
    one.consumerGroup,
  ]
  const list = async (column: 'ownership' | 'checkpoint', reader: string[]) => {
    const { rows } = await pool.query('select * from hub_partitions where reader = $1', [reader.join('/')])
    return rows.flatMap((row) => row[column] ?? [])
  }
  return {
    listOwnership: (namespace, hub, group) => list('ownership', [namespace, hub, group]),
    listCheckpoints: (namespace, hub, group) => list('checkpoint', [namespace, hub, group]),
    async claimOwnership(claims) {
      const won = []
      for (const claim of claims) {
        const ownership = { ...claim, etag: crypto.randomUUID(), lastModifiedTimeInMs: Date.now() }
        const { rowCount } = await pool.query(
          `insert into hub_partitions values ($1, $2, $3) on conflict (reader, id)
           do update set ownership = $3 where hub_partitions.ownership->>'etag' = $4`,
          [readerOf(claim).join('/'), claim.partitionId, ownership, claim.etag],
        )
        if (rowCount === 1) won.push(ownership)
      }
      return won
    },
    async updateCheckpoint(checkpoint) {
      const values = [readerOf(checkpoint).join('/'), checkpoint.partitionId, checkpoint]
      await pool.query('update hub_partitions set checkpoint = $3 where reader = $1 and id = $2', values)
    },
  }
}
