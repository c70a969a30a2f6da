/**
 * MongoDB: three nodes, whose primary is cut off from the others, takes writes that they never get, and rolls those back when it returns.
 * The store waits for a majority, so no confirmed commit may be lost, and the judge excuses nothing.
 */
import { tmpdir } from 'node:os'
import { type Document, MongoClient } from 'mongodb'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { STEPS } from '../../../src/adapters/stores/mongodb/job/documents.ts'
import { OPERATIONS } from '../../../src/adapters/stores/mongodb/operation/documents.ts'
import { createOnce } from '../../../src/index.ts'
import { pause } from '../../../src/shared/waiting.ts'
import { type MongoNode, startMongo } from '../../../test/support/services/mongodb.ts'
import { memoryOr } from '../../../tools/services/postgres.ts'
import { watchStopped } from '../../../tools/services/watchdog.ts'
import { all, checkpoints, unfinishedMessagesIn } from '../stores/mongodb.ts'
import { type Cluster, NO_LOSS } from './cluster.ts'
import type { Mark } from './work.ts'

const WITHIN_MS = 120_000
const LOOK_MS = 500
const PRIMARY = 1
const NEEDS_PERSON = { state: 'unknown', 'job.kind': { $ne: null }, 'job.dueAt': null }

export async function startCluster(): Promise<Cluster> {
  const deployment = await startMongo('three', {}, await memoryOr(tmpdir()))
  const url = deployment.url.replace('/?', '/soak?')
  const patience = { heartbeatFrequencyMS: 500, connectTimeoutMS: 2_000 }
  const client = new MongoClient(url, { readConcernLevel: 'majority', ...patience })
  const db = client.db()
  await createOnce({ store: mongodb(db), quiet: true }).migrate()
  await db.collection('marks').createIndex({ at: 1 })
  await db.createCollection('probe')
  await checkpoints(db, deployment.nodes)
  let rejoin = async (): Promise<string> => ''

  return {
    url,
    onlyPromotes: true,
    restMs: 1_200,
    async replace({ kind, lagMs }) {
      const old = await deployment.primary()
      const others = deployment.nodes.filter((node) => node !== old)
      const [pid, rollbacks] = [Number((await old.admin({ serverStatus: 1 }))['pid']), await rollbacksOf(old)]
      if (lagMs > 0) await Promise.all(others.map((node) => stopReplication(node, 'alwaysOn'))).then(() => pause(lagMs))
      const thaw = kind === 'silent' ? freeze(pid) : await old.kill()
      await elect(others)
      // A killed node starts while the processes recover. A paused one must stay silent until they have.
      const restarted = thaw ? undefined : old.restart()
      restarted?.catch(() => {})
      const probe = () => db.collection('probe').insertOne({}, { writeConcern: { w: 'majority', wtimeoutMS: 2_000 } })
      await until('a majority takes writes', () => probe().then(Boolean, () => false))
      rejoin = async () => {
        await (thaw ? thaw() : restarted)
        await until('the old primary follows', () => follows(old, others))
        // The start after a kill raises the number too.
        return (await rollbacksOf(old)) > rollbacks + (thaw ? 0 : 1) ? ', rolled back' : ''
      }
      return NO_LOSS
    },
    rejoin: () => rejoin(),
    marks: (since) => all<Mark>(db, 'marks', { at: { $gte: new Date(since) } }),
    async unknownCalls() {
      const ids = (await all(db, OPERATIONS.name, NEEDS_PERSON)).map(({ _id }) => _id)
      const steps = await all(db, STEPS.name, { operation: { $in: ids }, type: 'effect', result: null })
      return steps.map(({ effect }) => JSON.parse(effect.facts).reference)
    },
    async left() {
      const unfinished = await all(db, OPERATIONS.name, {
        state: { $exists: true, $ne: 'succeeded' },
        $nor: [NEEDS_PERSON],
      })
      return [
        ...unfinished.map(({ _id, state }) => `operation ${_id} is ${state}`),
        ...(await unfinishedMessagesIn(db)),
      ]
    },
    async stop() {
      await client.close()
      await deployment.stop()
    },
  }
}

/** The secondary is sent to the winner. Otherwise it may wait half a minute for the paused node, and no write has a majority. */
async function elect(nodes: readonly MongoNode[]): Promise<void> {
  let states: readonly unknown[] = []
  await until('an election', async () => {
    states = await Promise.all(nodes.map(async (node) => (await node.admin({ replSetGetStatus: 1 }))['myState']))
    return states.includes(PRIMARY)
  })
  const [winner, other] = (states[0] === PRIMARY ? nodes : nodes.toReversed()) as [MongoNode, MongoNode]
  await stopReplication(winner, 'off')
  await other.admin({ replSetSyncFrom: `127.0.0.1:${winner.port}` }).catch(() => {})
  await stopReplication(other, 'off')
}

/** Each look opens new clients, so frequent ones would slow the nodes down. */
async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  for (const giveUpAt = performance.now() + WITHIN_MS; !(await holds()); await pause(LOOK_MS))
    if (performance.now() > giveUpAt) throw new Error(`not within ${WITHIN_MS} ms: ${what}`)
}

/** Returns the function that lets the process continue. */
function freeze(pid: number): () => Promise<void> {
  const unwatch = watchStopped(pid)
  process.kill(pid, 'SIGSTOP')
  return async () => {
    process.kill(pid, 'SIGCONT')
    unwatch()
  }
}

/** Whether the node has applied a write of the new primary, which it can only after its rollback. */
async function follows(node: MongoNode, others: readonly MongoNode[]): Promise<boolean> {
  const termOf = (hello: Document | undefined) => Number(hello?.['lastWrite']?.opTime.t)
  const [own, ...ofOthers] = await Promise.all([node, ...others].map(helloOf))
  return (own?.['secondary'] === true || isPrimary(own)) && ofOthers.every((hello) => termOf(hello) === termOf(own))
}

const stopReplication = (node: MongoNode, mode: 'off' | 'alwaysOn') =>
  node.admin({ configureFailPoint: 'stopReplProducer', mode })
const helloOf = (node: MongoNode) => node.admin({ hello: 1 }).catch(() => undefined)
const isPrimary = (hello: Document | undefined) => hello?.['isWritablePrimary'] === true
const rollbacksOf = async (node: MongoNode) => Number((await node.admin({ replSetGetRBID: 1 }))['rbid'])
