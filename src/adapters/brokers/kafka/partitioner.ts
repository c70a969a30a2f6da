/**
 * Partitioner for kafkajs: a key goes to the partition that Java's clients choose. The adapter cannot import the one of kafkajs,
 * whose default differs between versions and logs a warning.
 *
 * @module
 */

interface Choice {
  readonly partitionMetadata: readonly { readonly partitionId: number; readonly leader: number }[]
  readonly message: { readonly key: Buffer | null }
}

export function createPartitioner(): (choice: Choice) => number {
  let turn = Math.floor(Math.random() * 2 ** 16)
  return ({ partitionMetadata: partitions, message: { key } }) => {
    if (key !== null) return (murmur2(key) & 0x7fffffff) % partitions.length
    turn += 1
    const withLeader = partitions.filter(({ leader }) => leader >= 0)
    return withLeader[turn % withLeader.length]?.partitionId ?? 0
  }
}

const SEED = 0x9747b28c
const MIX = 0x5bd1e995

function murmur2(key: Buffer): number {
  const rest = key.length % 4
  const whole = key.length - rest
  let hash = SEED ^ key.length
  for (let at = 0; at < whole; at += 4) {
    const word = Math.imul(key.readInt32LE(at), MIX)
    hash = Math.imul(hash, MIX) ^ Math.imul(word ^ (word >>> 24), MIX)
  }
  if (rest > 0) hash = Math.imul(hash ^ key.readUIntLE(whole, rest), MIX)
  hash = Math.imul(hash ^ (hash >>> 13), MIX)
  return hash ^ (hash >>> 15)
}
