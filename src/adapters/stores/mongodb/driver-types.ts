/**
 * Driver types: the members of the package `mongodb` that this store calls. Nothing imports the driver, not even a type.
 *
 * @module
 */

/** Older drivers have no `db.client`. */
export const VERSIONS = 'the store needs the driver 5.9 or newer, which Mongoose has from 7.6'

/** A filter, an update, a stage of a pipeline, or a command. */
export type Document = Readonly<Record<string, unknown>>

/** The driver's `Db`, as far as types can check it without the driver. */
export interface MongoDb {
  readonly databaseName: string
  readonly client: { startSession(): MongoSession }
  collection(name: string): unknown
}

/** Mongoose's `Connection`. It has its `db` once it is connected. */
export interface MongooseConnection<D extends MongoDb = MongoDb> {
  readonly db: D | undefined
  getClient(): unknown
}

/** The driver's `ClientSession`. */
export interface MongoSession {
  readonly hasEnded: boolean
  inTransaction(): boolean
  startTransaction(options?: object): void
  commitTransaction(): Promise<unknown>
  abortTransaction(): Promise<unknown>
  endSession(): Promise<void>
}

/** The handle of a transaction, with the types of your own driver. */
export interface MongoTx<D extends MongoDb = MongoDb> {
  /** For Mongoose and for other databases of the same client: pass it as the option `session`. */
  readonly session: ReturnType<D['client']['startSession']>
  /** Like `db.collection`, but every call runs in the transaction. */
  readonly collection: D['collection']
}

/** The same `Db`, as this store calls it. */
export interface DriverDb {
  readonly databaseName: string
  readonly client: { startSession(options?: Document): MongoSession; db(name: string): DriverDb }
  collection<T>(name: string, options?: Document): Collection<T>
  command(command: Document, options?: Document): Promise<Document>
}

export interface CallOptions {
  readonly session?: MongoSession | undefined
  readonly [option: string]: unknown
}

export interface Cursor<T> extends AsyncIterable<T> {
  toArray(): Promise<T[]>
  close(): Promise<void>
}

export interface Updated {
  readonly matchedCount: number
  readonly modifiedCount: number
  readonly upsertedCount: number
}

export interface BulkWritten extends Updated {
  readonly deletedCount: number
  /** By the position of the write. */
  readonly upsertedIds: Readonly<Record<number, unknown>>
}

/** A list is a pipeline, in which `$$NOW` works and every value needs `literal` (./connection/expressions.ts). */
export type Update = Document | readonly Document[]

export interface Collection<T> {
  insertOne(document: T, options?: CallOptions): Promise<unknown>
  insertMany(documents: readonly T[], options?: CallOptions): Promise<unknown>
  findOne<R = T>(filter: Document, options?: CallOptions): Promise<R | null>
  find<R = T>(filter: Document, options?: CallOptions): Cursor<R>
  aggregate<R = T>(pipeline: readonly Document[], options?: CallOptions): Cursor<R>
  countDocuments(filter: Document, options?: CallOptions): Promise<number>
  updateOne(filter: Document, update: Update, options?: CallOptions): Promise<Updated>
  updateMany(filter: Document, update: Update, options?: CallOptions): Promise<Updated>
  replaceOne(filter: Document, document: T, options?: CallOptions): Promise<Updated>
  findOneAndUpdate<R = T>(filter: Document, update: Update, options?: CallOptions): Promise<R | null>
  findOneAndDelete<R = T>(filter: Document, options?: CallOptions): Promise<R | null>
  deleteOne(filter: Document, options?: CallOptions): Promise<{ readonly deletedCount: number }>
  deleteMany(filter: Document, options?: CallOptions): Promise<{ readonly deletedCount: number }>
  bulkWrite(writes: readonly Document[], options?: CallOptions): Promise<BulkWritten>
  listIndexes(options?: CallOptions): Cursor<{ readonly name: string; readonly sparse?: boolean }>
}
