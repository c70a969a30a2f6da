/**
 * Unique constraint lookup: the unique indexes of the application that a consumer names in `alreadyDone`, as `collection.index`.
 *
 * @module
 */

import { isError } from '../../../../shared/unknown-values.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { classify, codeOf } from '../connection/classify.ts'
import type { Document } from '../driver-types.ts'

/** As `listIndexes` describes it. */
interface Index {
  readonly name: string
  readonly key?: Document
  readonly unique?: boolean
  readonly partialFilterExpression?: Document
  readonly collation?: Document
}

/** The driver's error for a duplicate key. That of `insertMany` has the refused document instead of `keyValue`. */
interface Violation {
  readonly message: string
  readonly keyValue?: Document
  readonly writeErrors?: readonly { getOperation(): Document }[]
}

const DOING = 'looking for the indexes of alreadyDone'
const CAUSES_MAX = 4
const NAMESPACE_NOT_FOUND = 26
const VIOLATED = /E11000 duplicate key error collection: ([^.]+)\.(.+?) index: (.+?) (?:collation|dup key): /

export class NamedIndexes {
  readonly #database: MongoDatabase

  constructor(database: MongoDatabase) {
    this.#database = database
  }

  async missing(names: readonly string[]): Promise<readonly string[]> {
    const missing: string[] = []
    for (const name of names) {
      // Both names may have dots.
      const dots = [...name.matchAll(/(?<=[^.])\./g)].map((dot) => dot.index)
      if (dots.length === 0) {
        throw new TypeError(`alreadyDone: MongoDB names an index within its collection, so write "collection.${name}"`)
      }
      let index: Index | undefined
      for (const dot of dots) index ??= await this.#unique(name.slice(0, dot), name.slice(dot + 1))
      if (index === undefined) missing.push(name)
      else if (index.collation !== undefined) {
        throw new TypeError(
          `alreadyDone: the index "${name}" has a collation, so MongoDB's errors hide its keys. Name one without`,
        )
      }
    }
    return missing
  }

  /**
   * A fail-over may undo the document that was in the way, and the message would then be lost. So a violation counts only
   * if a majority has a document with that key. Otherwise the attempt fails, and a later one decides.
   */
  async violates(error: unknown, names: readonly string[]): Promise<boolean> {
    const database = this.#database
    const violation = violationIn(error)
    const [, databaseName, collection = '', indexName = ''] = VIOLATED.exec(violation?.message ?? '') ?? []
    if (databaseName !== database.db.databaseName || !names.includes(`${collection}.${indexName}`)) return false
    const index = await this.#unique(collection, indexName)
    const refused = violation?.writeErrors?.[0]?.getOperation()
    const key = Object.keys(index?.key ?? {}).map(
      (path) => [path, violation?.keyValue?.[path] ?? valueAt(refused, path)] as const,
    )
    if (key.every(([, value]) => value === undefined)) return false
    const conditions = key.map(([path, value]) => ({ [path]: { $eq: value ?? null } }))
    const filter = { $and: [...conditions, index?.partialFilterExpression ?? {}] }
    // This level waits until a majority has what it has read.
    const options = {
      readConcern: { level: 'linearizable' },
      maxTimeMS: database.answerTimeoutMs,
      projection: { _id: 1 },
    }
    const found = await database.run('confirming a duplicate', () =>
      database.db.collection(collection, { readPreference: 'primary' }).findOne(filter, options),
    )
    return found !== null
  }

  async #unique(collection: string, name: string): Promise<Index | undefined> {
    const indexes: readonly Index[] = await this.#database.run(DOING, () =>
      this.#database.db
        .collection(collection, { readPreference: 'primary' })
        .listIndexes()
        .toArray()
        .catch((error: unknown) => {
          if (codeOf(error) === NAMESPACE_NOT_FOUND) return []
          throw error
        }),
    )
    return indexes.find((index) => index.name === name && (index.unique === true || name === '_id_'))
  }
}

function violationIn(error: unknown, depth = 0): Violation | undefined {
  if (classify(error) === 'duplicate') return error as Violation
  return isError(error) && depth < CAUSES_MAX ? violationIn(error.cause, depth + 1) : undefined
}

function valueAt(document: unknown, path: string): unknown {
  return path.split('.').reduce((value, name) => (Object(value) as Document)[name], document)
}
