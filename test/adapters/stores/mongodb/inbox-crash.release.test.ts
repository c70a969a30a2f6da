/** Consumers on MongoDB while a primary or their own process dies. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { MongoClient } from 'mongodb'
import { expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { markId } from '../../../../src/domain/inbox/message/identity.ts'
import { createOnce } from '../../../../src/index.ts'
import { deliveryOf, markOf } from '../../../../tools/conformance/store/inbox-setup.ts'
import { eventually } from '../../../support/eventually.ts'
import { freshDatabase, isOfHeartbeat } from '../../../support/mongodb.ts'
import { programOf } from '../../../support/processes/program.ts'
import { consume } from '../../../support/scenes/consume.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { startMongo } from '../../../support/services/mongodb.ts'

const LIMIT_MS = 600_000
const withMongo = test.skipIf(installedServer('mongodb') === undefined)

withMongo(
  "I9: a primary that dies between a duplicate's verdict and the replication of its mark loses no message",
  async () => {
    const deployment = await startMongo('three')
    onTestFinished(() => deployment.stop())
    const { db, url } = await freshDatabase(deployment.url)
    const effects = db.collection<{ name: string; by: string }>('effects')
    await effects.createIndex({ name: 1 }, { name: 'once', unique: true, partialFilterExpression: { name: 'index' } })
    const kinds = { single: {}, batch: {}, index: { alreadyDone: { constraint: 'effects.once' } } }

    // Each consumer has a client of its own, whose commands show how far it has come.
    const consumers = await Promise.all(
      Object.entries(kinds).map(async ([name, options]) => {
        const client = new MongoClient(url, { monitorCommands: true })
        onTestFinished(() => client.close())
        const commands: string[] = []
        client.on('commandStarted', ({ commandName, command }) => isOfHeartbeat(command) || commands.push(commandName))
        const run = await consume(createOnce({ store: mongodb(client.db()), quiet: true }), {
          name,
          ...options,
          async handleBatch({ tx, messages }) {
            if (messages.some(({ id }) => id === 'm1')) await tx.collection('effects').insertOne({ name, by: 'second' })
            // The batch runs for its other message, so no commit of a refusal protects the duplicate.
            else commands.push('handler')
          },
        })
        return { name, commands, run }
      }),
    )

    const primary = await deployment.primary()
    const secondaries = deployment.nodes.filter((node) => node !== primary)
    const replicate = (mode: string) =>
      Promise.all(secondaries.map((node) => node.admin({ configureFailPoint: 'stopReplProducer', mode })))
    const first = createOnce({ store: mongodb(db), quiet: true })
    await mongodb(db).check()
    await replicate('alwaysOn')
    // After a failed assertion the consumers could not stop without a majority.
    onTestFinished(async () => void (await replicate('off')))

    // The first deliveries commit on the primary alone, and never come again.
    const gone = new AbortController()
    const firsts = Object.entries(kinds).map(([name, options]) =>
      first
        .inbox({ name, ...options, handle: ({ tx }) => tx.collection('effects').insertOne({ name, by: 'first' }) })
        .receive({ id: 'm1', type: 'work', body: '{}', contentType: 'application/json' }, { signal: gone.signal })
        .catch(() => undefined),
    )
    await eventually('the primary has the effects', async () => (await effects.countDocuments()) === 3)
    gone.abort()
    const { inbox } = mongodb(db)
    const mark = markOf('a', { id: markId('single', '', 'm1') })
    expect(await inbox.firstContent(mark.id)).toBeDefined()
    expect(await inbox.lookup([mark])).toEqual(['new'])
    expect(await inbox.claimDelivery(mark, deliveryOf(), { owner: 'a', leaseMs: 1_000 })).toEqual({ kind: 'busy' })

    const acknowledged = consumers.map(({ name, commands, run }) => {
      commands.length = 0
      return name === 'batch' ? run.deliver({ id: 'm1' }, { id: 'm2' }) : run.deliver({ id: 'm1' })
    })
    const hasJudged = ({ commands, run }: (typeof consumers)[number]) =>
      run.events.length > 0 || commands.some((one) => /^(commitTransaction|abortTransaction|handler)/.test(one))
    await eventually('each consumer has met the first commit', () => consumers.every(hasJudged))
    expect(consumers.flatMap(({ run }) => run.names())).not.toContain('duplicate')
    await primary.kill()
    await replicate('off')
    await deployment.primary()

    await Promise.all([...acknowledged, ...firsts])
    await eventually('no message waits', async () => (await inbox.listWaiting({ limit: 1 })).length === 0)
    const kept = await effects.find({}, { projection: { _id: 0 }, sort: { name: 1 } }).toArray()
    expect(kept).toEqual(['batch', 'index', 'single'].map((name) => ({ name, by: 'second' })))
    expect(await inbox.listQuarantine({ limit: 1 })).toEqual([])
  },
  LIMIT_MS,
)

withMongo(
  'I8, I15: a message that kills its process is counted, goes to quarantine, and holds its key until its discard',
  async () => {
    const deployment = await startMongo('one', { transactionLifetimeLimitSeconds: 5 })
    onTestFinished(() => deployment.stop())
    const { db, url } = await freshDatabase(deployment.url)
    await db.createCollection('seen')
    const { inbox } = mongodb(db)
    const program = await programOf('mongodb-poisoned.ts')
    let kills = 0
    const isDone = async () => {
      const child = spawn(process.execPath, [program, url, kills === 0 ? 'receive' : 'drain'], { stdio: 'inherit' })
      const [code, signal] = await once(child, 'exit')
      if (signal === 'SIGKILL') kills += 1
      else expect(code).toBe(0)
      for (const entry of await inbox.listQuarantine({ limit: 2 })) {
        expect(entry).toMatchObject({ messageId: 'poison', reason: 'exhausted', waitingBehind: 1 })
        await inbox.discardQuarantined([entry.id], { actor: 'ann', reason: 'poison' })
      }
      return (await db.collection('seen').countDocuments()) > 0
    }
    await eventually('the next message of the key is applied', isDone, LIMIT_MS / 2)
    expect(kills).toBe(3)
    expect(await db.collection('seen').find().toArray()).toMatchObject([{ id: 'next' }])
  },
  LIMIT_MS,
)
