/**
 * Competing consumers: whether two consumers take each other's messages. Pure.
 *
 * Two brokers may have queues of the same name. The clients of RabbitMQ and Kafka do not show their cluster or virtual host, but
 * these brokers count the consumers of a queue.
 *
 * @module
 */

export interface Reader {
  readonly name: string
  readonly places: readonly string[]
  readonly broker?: string | undefined
}

export function sharedPlaces(one: Reader, other: Reader): string[] {
  if (one.name === other.name || one.broker !== other.broker) return []
  return one.places.filter((place) => other.places.includes(place))
}

/** Whether the processes of one name explain all the consumers that their broker has counted. */
export function hasOnlyOwn(counted: number | undefined, instances: number): boolean {
  return counted !== undefined && counted <= instances
}
