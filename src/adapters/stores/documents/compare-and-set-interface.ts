/**
 * The interface that a document store gives to the shared holding: compare-and-set on single documents, and a few queries.
 *
 * A write resolves after it is durable, so that no fail-over undoes it. A read may be stale, but it sees every write
 * that was durable before this client's latest write, also if that one lost its race. If the store is unavailable, a
 * method throws `OnceError` STORE_UNAVAILABLE.
 *
 * @module
 */

import type {
  BegunAct,
  Content,
  DocumentKinds,
  Kind,
  PieceDocument,
  QuarantineDocument,
  Shelf,
  WaitingDocument,
} from './documents.ts'

/** A document as it was read, without its content. The store gives it a new, unique `version` with each write. */
export type Read<Document> = Document & { readonly version: string }

/**
 * `consumer = @consumer AND shelf IN @shelves AND dueAtMs <= @nowMs AND id NOT IN @except
 * AND (reason != 'no-handler' OR type IN @types) ORDER BY dueAtMs`
 */
export interface DueQuery {
  readonly consumer: string
  readonly shelves: readonly Shelf[]
  readonly nowMs: number
  /** Undefined: every type. */
  readonly types: readonly string[] | undefined
  readonly except: readonly string[]
  readonly limit: number
}

/** Each member that is set is one condition. `ORDER BY id` */
export interface QuarantineQuery {
  readonly consumer?: string | undefined
  readonly markId?: string | undefined
  readonly fingerprint?: string | undefined
  readonly ids?: readonly string[] | undefined
  /** `id > @after`, as texts. */
  readonly after?: string | undefined
  readonly limit: number
}

/** For a store that can keep one body for several waiting rows. */
export interface SharedBodies {
  /** Creates all documents or none. False: an id exists, or they are too large. */
  create(pieces: readonly (PieceDocument & Content)[], rows: readonly (WaitingDocument & Content)[]): Promise<boolean>
  /** Takes the row out of the piece's `rows`, and removes a piece without any. It may be repeated. */
  leave(pieceId: string, rowId: string): Promise<void>
}

export interface HoldingDocuments {
  readonly sharedBodies?: SharedBodies
  /** Most bytes of a body in one document, with room for the other members. A longer body continues in pieces. */
  readonly bodyBytesMax: number
  /** The store's clock. */
  nowMs(): Promise<number>
  /** The same in one request with the consumer's pause, if the store has pauses. */
  nowMsUnlessPaused?(consumer: string): Promise<number | 'paused'>

  /** Creates the documents in their order, and stops at the first whose id exists. Returns how many it created. */
  create<K extends Kind>(kind: K, documents: readonly (DocumentKinds[K] & Content)[]): Promise<number>
  get<K extends Kind>(kind: K, id: string): Promise<Read<DocumentKinds[K]> | undefined>
  getWhole<K extends Kind>(kind: K, id: string): Promise<(Read<DocumentKinds[K]> & Content) | undefined>
  /** Sets 1 to 9 members, and a new version even if no value changes. False: the document has another version, or is gone. */
  patch<K extends Kind>(kind: K, id: string, version: string, members: Partial<DocumentKinds[K]>): Promise<boolean>
  /** False: the document has another version, or is gone. Without `version` any version is removed. */
  remove(kind: Kind, id: string, version?: string): Promise<boolean>

  due(query: DueQuery): Promise<readonly Read<WaitingDocument>[]>
  /** `consumer = @consumer AND shelf IN ('ready', 'no-handler', 'blocked') AND dueAtMs > @nowMs`, in any order. */
  notDue(consumer: string, nowMs: number, limit: number): Promise<readonly Read<WaitingDocument>[]>
  /**
   * `consumer = @consumer AND shelf IN ('no-handler', 'blocked') AND reason = 'no-handler' AND owner = null AND orderingKey != null
   * AND …`, in any order. To set aside: `type NOT IN @handled AND (key != null OR shelf = 'blocked')`. To put back:
   * `type IN @handled AND key = null`. Undefined: every type is handled.
   */
  misplaced?(
    move: 'setAside' | 'putBack',
    consumer: string,
    handled: readonly string[] | undefined,
    limit: number,
  ): Promise<readonly Read<WaitingDocument>[]>
  /** For each of the keys that has rows, the one with the lowest or the highest `seq`; in any order. */
  endsOf(keys: readonly string[], end: 'first' | 'last'): Promise<readonly Read<WaitingDocument>[]>
  /** `COUNT(*) WHERE key = @key AND seq > @seq` */
  countAfter(key: string, seq: number): Promise<number>
  /** `key = @key ORDER BY seq`. Only a store with batches needs it. */
  firstOf?(key: string, limit: number): Promise<readonly Read<WaitingDocument>[]>
  /** `consumer = @consumer ORDER BY seq`; of all consumers if it is undefined. */
  waiting(consumer: string | undefined, limit: number): Promise<readonly Read<WaitingDocument>[]>
  quarantined(query: QuarantineQuery): Promise<readonly Read<QuarantineDocument>[]>

  /**
   * Writes the audit row of an act before it takes effect; nothing if a row with `act.id` exists. Its subject is
   * `${entry.consumer}/${entry.markId}`. `entry` has the whole body, for a store that can undo acts.
   */
  audit(act: BegunAct, entry: QuarantineDocument & Content): Promise<void>
}
