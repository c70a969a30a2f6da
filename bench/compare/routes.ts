/**
 * Routes: a guarded Fastify route with its default options, in paired slices against each other way to serve it.
 *
 * @module
 */

import http from 'node:http'
import { startRedis } from '../../tools/services/redis.ts'
import type { BenchDatabase } from '../database.ts'
import { type Server, startServer } from '../http-client.ts'
import { paired } from '../paired.ts'
import { type Result, ratioResult } from '../report.ts'
import { assertOneOrderEach, Caller, meterOf } from './callers.ts'
import { KEYS_TABLE } from './guards.ts'
import type { CompareOptions } from './options.ts'

const PEERS = ['bare', 'table', 'redis'] as const
const CALLERS = 64
const SLICE_MS = 500

export async function compareRoutes(database: BenchDatabase, options: CompareOptions): Promise<Result[]> {
  const chosen = PEERS.filter((peer) => options.wanted(`route-vs-${peer}`))
  if (chosen.length === 0) return []
  const admin = database.pool({ max: 1 })
  await admin.query(KEYS_TABLE)
  const redis = await startRedis()
  const agent = new http.Agent({ keepAlive: true, maxSockets: CALLERS })
  const servers: Server[] = []
  try {
    const ours = await startServer(database.url)
    servers.push(ours)
    const theirs = await startServer(database.url, { REDIS_URL: redis.url })
    servers.push(theirs)
    const results: Result[] = []
    for (const peer of chosen) {
      await admin.query('truncate orders')
      await database.settle()
      const [own, other] = [new Caller(agent, ours.fastify, 'guarded'), new Caller(agent, theirs.fastify, peer)]
      const slices = { callers: CALLERS, pairs: options.pairs, sliceMs: SLICE_MS, warmUp: options.items }
      const figures = await paired({
        candidate: own.run,
        baseline: other.run,
        cpu: meterOf(database, [ours.child, theirs.child]),
        ...slices,
      })
      await own.assertReplay()
      if (peer !== 'bare') await other.assertReplay()
      await assertOneOrderEach(admin, `route-vs-${peer}`, [...own.responses, ...other.responses])
      results.push(ratioResult(`route-vs-${peer}`, figures, {}, options.say))
    }
    return results
  } finally {
    agent.destroy()
    for (const { child } of servers) child.kill('SIGKILL')
    await redis.stop()
  }
}
