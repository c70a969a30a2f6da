/**
 * Topic id on kafkajs. Ids came with version 10 of the Metadata request, and kafkajs ends at version 6. So this sends the request itself,
 * on a connection of kafkajs.
 *
 * @see https://kafka.apache.org/protocol#The_Messages_Metadata
 * @module
 */

export interface AskedNode {
  /** By the key of the request. */
  readonly versions: Readonly<Record<number, { readonly minVersion: number; readonly maxVersion: number }>>
  readonly connectionPool: { send(exchange: object): Promise<unknown> }
}

const METADATA = { apiKey: 3, apiVersion: 10, apiName: 'Metadata' } as const
const ID_BYTES = 16

export async function topicIdFrom(node: AskedNode, topic: string): Promise<bigint | undefined> {
  const { minVersion = 0, maxVersion = 0 } = node.versions[METADATA.apiKey] ?? {}
  if (minVersion > METADATA.apiVersion || maxVersion < METADATA.apiVersion) return undefined
  const buffer = requestFor(topic)
  const answer = await node.connectionPool.send({
    // These two members pass for an encoder of kafkajs.
    request: { ...METADATA, encode: () => ({ buffer, buf: buffer }) },
    response: { decode: (bytes: Buffer) => ({ bytes }), parse: ({ bytes }: { bytes: Buffer }) => bytes },
  })
  return idIn(answer as Buffer)
}

/** The header's empty tags; a list of one topic without id and tags; three flags that are off, and empty tags. */
function requestFor(topic: string): Buffer {
  const name = Buffer.from(topic)
  // A name has at most 249 bytes.
  const size = name.length + 1
  const sizeBytes = size < 0x80 ? [size] : [0x80 | (size & 0x7f), size >> 7]
  return Buffer.from([0, 2, ...Buffer.alloc(ID_BYTES), ...sizeBytes, ...name, 0, 0, 0, 0, 0])
}

function idIn(answer: Buffer): bigint | undefined {
  const fields = new Fields(answer)
  fields.tags().skip(4) // the header, and the time of throttling
  for (let brokers = fields.size(); brokers > 0; brokers--) fields.skip(4).text().skip(4).text().tags()
  fields.text().skip(4).size() // the cluster, its controller, and the number of topics
  const hasFailed = answer.readInt16BE(fields.at) !== 0
  return hasFailed ? undefined : answer.readBigInt64BE(fields.skip(2).text().at + ID_BYTES / 2)
}

/** Passes over the fields of an answer. */
class Fields {
  at = 0
  readonly #bytes: Buffer

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  skip(count: number): this {
    this.at += count
    return this
  }

  text(): this {
    return this.skip(this.size())
  }

  tags(): this {
    for (let count = this.#varint(); count > 0; count--) {
      this.#varint()
      this.skip(this.#varint())
    }
    return this
  }

  /** Of a text or a list. Kafka adds one, so that 0 can mean null. */
  size(): number {
    return Math.max(0, this.#varint() - 1)
  }

  #varint(): number {
    const byte = this.#bytes.readUInt8(this.at++)
    return byte < 0x80 ? byte : byte - 0x80 + 0x80 * this.#varint()
  }
}
