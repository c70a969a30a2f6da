/**
 * Stores, reads and removes held messages of any size.
 *
 * A consumer could neither acknowledge nor pass a message that the store refuses. So a body that is too large for one
 * document continues in pieces. They are written before their document and removed after it: a crash may leave a stray
 * piece, but never a document without its body.
 *
 * Waiting rows may share one piece. It is written with them, and removed just before the last of them, so no crash leaves it.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { OnceError } from '../../../shared/errors.ts'
import type { HoldingDocuments, Read } from './compare-and-set-interface.ts'
import {
  type Content,
  type DocumentKinds,
  type HeldMessage,
  HOLDING_FORMAT,
  type PieceDocument,
  SHARING_FORMAT,
} from './documents.ts'

type Held = 'waiting' | 'quarantine'
type Whole<K extends Held> = DocumentKinds[K] & Content

/** Tries of one compare-and-set. Each lost race means that another process has made progress. */
export const TURNS_MAX = 20

export function contended(): OnceError {
  return new OnceError(
    'TOO_BUSY',
    `Other processes changed a waiting or quarantined message ${TURNS_MAX} times in a row`,
  )
}

export class HeldMessages {
  readonly #documents: HoldingDocuments
  #stamp = 0

  constructor(documents: HoldingDocuments) {
    this.#documents = documents
  }

  /** A number that rises with time and with each call, and is above `above`. */
  stamp(nowMs: number, above = 0): number {
    this.#stamp = Math.max(Math.floor(nowMs) * 1_000, this.#stamp + 1, above + 1)
    return this.#stamp
  }

  /** Creates messages in their order, and stops at the first whose id exists. Returns how many it created. */
  async create<K extends Held>(kind: K, messages: readonly Whole<K>[]): Promise<number> {
    const large = messages.findIndex(({ body }) => body.length > this.#documents.bodyBytesMax)
    if (large === -1) return messages.length === 0 ? 0 : await this.#documents.create(kind, messages)
    const before = await this.create(kind, messages.slice(0, large))
    if (before < large || !(await this.#createInPieces(kind, messages[large] as Whole<K>))) return before
    return large + 1 + (await this.create(kind, messages.slice(large + 1)))
  }

  /**
   * Creates all rows, with one body for those of the same `bodyIds`, or none. False also if the store shares no bodies.
   */
  async createSharing(rows: readonly Whole<'waiting'>[], bodyIds: readonly (string | undefined)[]): Promise<boolean> {
    const { sharedBodies } = this.#documents
    if (sharedBodies === undefined || bodyIds.every((id) => id === undefined)) return false
    const pieces = new Map<string, PieceDocument & Content & { rows: string[] }>()
    const documents = rows.map((row, index): Whole<'waiting'> => {
      const id = bodyIds[index]
      if (id === undefined) return row
      const piece = { format: HOLDING_FORMAT, id: sharedPieceId(id), transport: '', body: row.body, rows: [] }
      pieces.getOrInsert(id, piece).rows.push(row.id)
      return { ...row, format: SHARING_FORMAT, pieces: { id, count: 0, isShared: true }, body: new Uint8Array(0) }
    })
    return await sharedBodies.create([...pieces.values()], documents)
  }

  /** Undefined if the message is gone. */
  async read<K extends Held>(kind: K, id: string): Promise<(Read<DocumentKinds[K]> & Content) | undefined> {
    const first = await this.#documents.getWhole(kind, id)
    if (first !== undefined) refuseNewer(first, kind === 'waiting' ? SHARING_FORMAT : HOLDING_FORMAT)
    if (first === undefined || first.pieces === null) return first
    const parts = [first.body]
    for (const pieceId of first.pieces.isShared ? [sharedPieceId(first.pieces.id)] : pieceIds(first)) {
      const piece = await this.#documents.getWhole('piece', pieceId)
      if (piece === undefined) return undefined
      refuseNewer(piece, HOLDING_FORMAT)
      parts.push(piece.body)
    }
    return { ...first, body: Buffer.concat(parts) }
  }

  /** False: the message has changed, or is gone. A row with a shared body must be `leaving`, because it loses that body first. */
  async remove(kind: Held, message: Read<HeldMessage>): Promise<boolean> {
    const { pieces } = message
    if (pieces?.isShared) await this.#documents.sharedBodies?.leave(sharedPieceId(pieces.id), message.id)
    if (!(await this.#documents.remove(kind, message.id, message.version))) return false
    for (const id of pieceIds(message)) await this.#documents.remove('piece', id)
    return true
  }

  async #createInPieces<K extends Held>(kind: K, message: Whole<K>): Promise<boolean> {
    const documents = this.#documents
    const size = documents.bodyBytesMax
    const count = Math.ceil(message.body.length / size) - 1
    const pieces = { id: randomUUID(), count }
    const part = (index: number) => message.body.subarray(index * size, (index + 1) * size)
    for (const [index, id] of pieceIds({ pieces }).entries()) {
      await documents.create('piece', [{ format: HOLDING_FORMAT, id, transport: '', body: part(index + 1) }])
    }
    const first: Whole<K> = Object.assign({}, message, { pieces, body: part(0) })
    if ((await documents.create(kind, [first])) === 1) return true
    // A driver that repeats a write after a lost answer meets its own document.
    if ((await documents.get(kind, message.id))?.pieces?.id === pieces.id) return true
    for (const id of pieceIds({ pieces })) await documents.remove('piece', id)
    return false
  }
}

function refuseNewer({ format }: Pick<HeldMessage, 'format'>, newest: number): void {
  if (format > newest) throw new OnceError('SCHEMA_NEWER', `A later release has stored a message, in format ${format}`)
}

function sharedPieceId(id: string): string {
  return `${id}.0`
}

function pieceIds({ pieces }: Pick<HeldMessage, 'pieces'>): string[] {
  return pieces === null ? [] : Array.from({ length: pieces.count }, (_, index) => `${pieces.id}.${index}`)
}
