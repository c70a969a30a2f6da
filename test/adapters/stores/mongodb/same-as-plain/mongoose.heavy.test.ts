/**
 * Random programs run on plain Mongoose and inside guarded work. Their answers, documents and jobs agree, or the store refuses
 * by name, as the table in docs/databases/mongodb.md says.
 */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { Db } from 'mongodb'
import { type ConnectOptions, Mongoose, version } from 'mongoose'
import { describe, expect, onTestFinished, test } from 'vitest'
import { joinMongoose, mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { freshDatabase, sharedMongo } from '../../../../support/mongodb.ts'
import { guardedRoutes } from '../../../../support/scenes/guarded-routes.ts'
import { fc } from '../../../../support/seeded-fast-check.ts'
import { sized } from '../../../../support/sized.ts'
import { REFUSED } from './calls.ts'
import { type Case, cases, ITEMS, mayBeRefused, Program } from './program.ts'
import { modelsOf } from './shop.ts'

const REFUSAL = 'NOT_A_TRANSACTION'
const STOCK = {
  item: [...ITEMS, 'orders'].sort().map((_id) => ({ _id, count: 0, tags: [], __v: 0 })),
  order: [{ _id: 'first', billTo: 'home', shipTo: 'home' }],
}

/** Returns the documents, and puts the first ones back. */
async function takeDocuments(db: Db): Promise<object> {
  const all = Object.entries(STOCK).map(async ([name, documents]) => {
    const collection = db.collection<{ _id: string }>(name)
    const found = await collection.find().sort('_id').toArray()
    await collection.deleteMany({}, { writeConcern: { w: 1 } })
    await collection.insertMany(documents)
    return [name, found]
  })
  const operations = db.collection('effectively_once.operation')
  const { deletedCount: jobs } = await operations.deleteMany({ job: { $exists: true } })
  return { ...Object.fromEntries(await Promise.all(all)), jobs }
}

async function application(url: string, options: ConnectOptions) {
  const mongoose = new Mongoose()
  const once = createOnce({ store: mongodb(joinMongoose(mongoose), { answerTimeoutMs: 60_000 }), quiet: true })
  await mongoose.connect(url, options)
  onTestFinished(() => mongoose.disconnect())
  const payment = once.define('pay', { handler: () => {} })
  const { route } = await guardedRoutes(once)
  /** Each resolves with `committed`, or with the text of the error. */
  const entries: Record<Case['entry'], (work: () => Promise<void>) => Promise<string>> = {
    transaction: (work) =>
      once
        .transaction({ scope: 'shop', key: randomUUID(), payload: null }, work, { timeoutMs: 60_000 })
        .then(() => 'committed', String),
    async route(work) {
      const post = route((_, res) =>
        work().then(
          () => res.send('committed'),
          (error) => res.status(500).send(String(error)),
        ),
      )
      return (await post()).body
    },
  }
  return { mongoose, entries, start: (key: string) => payment.start({ scope: 'shop', key, payload: null }) }
}

/** Plain Mongoose refuses these options of a schema in the application's own transaction. The store takes them. */
function isPossible({ steps, schema }: Case): boolean {
  const isRefused = schema.includes('secondary') || (version.startsWith('7.') && schema.includes('majority'))
  return !isRefused || steps.every((step) => step.kind !== 'session' || step.way === 'none')
}

describe.skipIf(sharedMongo === undefined)('joined Mongoose', () => {
  test('a program gives the same answers and documents inside guarded work, or is refused as the guide says', async () => {
    const { db, url } = await freshDatabase(sharedMongo)
    await db.createCollection('capped', { capped: true, size: 4096 })
    await db.createCollection('series', { timeseries: { timeField: 'at' } })
    await db.collection<{ _id: string }>('address').insertMany([{ _id: 'home' }, { _id: 'work' }])
    await takeDocuments(db)
    const applications = {
      usual: await application(url, {}),
      tuned: await application(url, {
        w: 'majority',
        readConcernLevel: 'majority',
        readPreference: 'primaryPreferred',
      }),
    }
    const property = fc.property(cases.filter(isPossible), async (drawn) => {
      const { mongoose, entries, start } = applications[drawn.client]
      const models = modelsOf(mongoose, drawn)
      const [plain, guarded] = [new Program(models, start), new Program(models, start)]
      await plain.run(drawn.steps)
      const expected = await takeDocuments(db)
      const end = await entries[drawn.entry](async () => {
        await guarded.run(drawn.steps)
        if (drawn.throws) throw new Error('thrown')
      })
      const found = await takeDocuments(db)

      const refusedAt = drawn.steps.findIndex(mayBeRefused)
      const mayDiffer = (answers: string[], at: number) =>
        refusedAt >= 0 && at >= refusedAt && answers.join().includes(REFUSAL)
      for (const [at, answers] of guarded.answers.entries()) {
        if (!mayDiffer(answers, at))
          expect(answers, JSON.stringify([answers, plain.answers[at]])).toEqual(plain.answers[at])
      }
      if (drawn.throws) expect(end).toBe('Error: thrown')
      else if (refusedAt < 0 || !end.includes(REFUSAL)) expect(end, end).toBe('committed')
      expect(found).toEqual(end === 'committed' ? expected : { ...STOCK, jobs: 0 })
    })
    const simple = { schema: [], global: [], hooks: [], entry: 'route', client: 'usual', throws: false } as const
    const examples = Object.keys(REFUSED).map((name): [Case] => [
      { ...simple, steps: [{ kind: 'parallel', calls: [name] }, { kind: 'start' }] },
    ])
    await fc.assert(property, { numRuns: sized(30, 30, 500), examples })
  }, 1_800_000)

  test("the guide's table names each call that may be refused", () => {
    const rows = readFileSync('docs/databases/mongodb.md', 'utf8')
      .match(/^\|.*NOT_A_TRANSACTION.*/gm)
      ?.join()
    for (const name of Object.keys(REFUSED)) expect(rows).toContain(name)
  })
})
