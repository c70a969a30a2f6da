/** A whole MongoDB database as text: the time of writing, then each collection with its indexes and documents. */
import { BSON, type Db, type Document, type IndexDescription } from 'mongodb'
import { joinLines, splitLines } from './lines.ts'

type Line =
  | { readonly collection: string; readonly document: Document }
  | { readonly collection: string; readonly options: Document; readonly indexes: IndexDescription[] }

/** Keeps the type of each number. */
const EXACT = { relaxed: false }

export async function dumpMongo(db: Db): Promise<string> {
  const lines: Line[] = []
  const collections = await db.listCollections({}, { nameOnly: false }).toArray()
  for (const { name, options = {} } of collections.sort((one, other) => one.name.localeCompare(other.name))) {
    lines.push({ collection: name, options, indexes: await db.collection(name).listIndexes().toArray() })
    for await (const document of db.collection(name).find({}, { promoteValues: false })) {
      lines.push({ collection: name, document })
    }
  }
  return joinLines([new Date(), ...lines].map((line) => BSON.EJSON.stringify(line, EXACT)))
}

/** Fills an empty database, and returns the time of writing. */
export async function loadMongo(db: Db, text: string): Promise<Date> {
  const [writtenAt, ...lines] = splitLines(text).map((line) => BSON.EJSON.parse(line, EXACT)) as [Date, ...Line[]]
  for (const line of lines) {
    if ('document' in line) {
      await db.collection(line.collection).insertOne(line.document)
    } else {
      await db.command({ create: line.collection, ...line.options })
      await db.command({ createIndexes: line.collection, indexes: line.indexes })
    }
  }
  return writtenAt
}
