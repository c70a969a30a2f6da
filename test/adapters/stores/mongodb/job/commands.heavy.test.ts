/** What a job costs on MongoDB, counted by the driver. */
import { expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import { JOBS } from '../../../../../src/adapters/stores/mongodb/job/documents.ts'
import { createOnce, type LiveOp } from '../../../../../src/index.ts'
import { isOfHeartbeat, reusedDatabase, STRICT, sharedMongo } from '../../../../support/mongodb.ts'

const HOUR_MS = 3_600_000

async function open(handler: (op: LiveOp<unknown>) => unknown, jobs: number) {
  const { client, db } = await reusedDatabase(sharedMongo, { ...STRICT, monitorCommands: true })
  const once = createOnce({ store: mongodb(db, { answerTimeoutMs: 60_000 }), quiet: true })
  onTestFinished(() => once.close())
  const kind = once.define('order', { key: String, leaseMs: 600_000, handler })
  await Promise.all(Array.from({ length: jobs }, (_, n) => kind.add(`order-${n}`)))
  const seen = { commands: 0, stepsRead: [] as number[] }
  client.on('commandStarted', ({ commandName, command }) => {
    const isOfJobs = commandName === 'commitTransaction' || /(operation|step)$/.test(String(command[commandName]))
    if (isOfJobs && !isOfHeartbeat(command)) seen.commands += 1
  })
  client.on('commandSucceeded', ({ commandName, reply }) => {
    const { cursor } = reply as { cursor?: { ns: string; firstBatch: unknown[] } }
    if (commandName === 'aggregate' && cursor?.ns.endsWith('step') === true)
      seen.stepsRead.push(cursor.firstBatch.length)
  })
  const drain = async () => {
    const worker = once.worker({ kinds: [kind], concurrency: jobs })
    await worker.start()
    await worker.drain()
    await worker.stop()
  }
  // `advance` would change the steps too.
  const later = [{ $set: { 'job.createdAt': { $subtract: ['$job.createdAt', HOUR_MS] }, 'job.dueAt': '$$NOW' } }]
  const wake = () => db.collection(JOBS.name).updateMany({ state: 'processing' }, later).then(drain)
  return { once, db, seen, drain, wake }
}

const send = (op: LiveOp<unknown>) =>
  op.effect('send', { request: null, delivery: 'keyed', call: (_, { idempotencyKey }) => idempotencyKey })

test.skipIf(sharedMongo === undefined)("fifty of the README's jobs take at most three commands each", async () => {
  const { once, seen, drain } = await open(send, 50)
  await drain()
  expect(seen.commands).toBeLessThanOrEqual(150)
  expect(await once.admin.unfinished({ states: ['processing'] })).toEqual([])
})

test.skipIf(sharedMongo === undefined)('two long loops share the reads of their steps, which do not grow', async () => {
  const { seen, wake } = await open(async (op) => {
    for (let round = 0; round < 12; round++) await send(op).then(() => op.sleep('rest', HOUR_MS))
  }, 2)
  for (let wakes = 0; wakes <= 12; wakes++) await wake()
  expect(seen.stepsRead.slice(-3)).toEqual([12, 12, 12])
})

test.skipIf(sharedMongo === undefined)(
  "a job's document does not grow with transactions that carry a result",
  async () => {
    const { db, drain } = await open(async (op) => {
      for (const name of ['a', 'b', 'c']) {
        await op.effect(`send-${name}`, { request: null, delivery: 'keyed', call: (_, call) => call.idempotencyKey })
        await op.transaction(name, () => {})
      }
      committing = (await db.collection(JOBS.name).findOne())?.['job'].committing
    }, 1)
    let committing: unknown
    await drain()
    expect(committing).toEqual([expect.stringMatching(/\/c$/)])
  },
)
