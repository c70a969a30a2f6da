/**
 * Routes: a guarded Fastify route with its default options, in paired slices against each other way to serve it.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import http from 'node:http'
import type pg from 'pg'
import { startRedis } from '../../tools/services/redis.ts'
import { type CpuMeter, programCpu, withClient } from '../cpu.ts'
import type { BenchDatabase } from '../database.ts'
import { post, type Server, startServer } from '../http-client.ts'
import { paired } from '../paired.ts'
import { type Result, ratioResult } from '../report.ts'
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
      const [own, other] = [new Caller(agent, ours, 'guarded'), new Caller(agent, theirs, peer)]
      const slices = { callers: CALLERS, pairs: options.pairs, sliceMs: SLICE_MS, warmUp: options.items }
      const figures = await paired({
        candidate: own.run,
        baseline: other.run,
        cpu: meterOf(database, servers),
        ...slices,
      })
      await own.assertReplay()
      if (peer !== 'bare') await other.assertReplay()
      await assertOneOrderEach(admin, peer, [...own.responses, ...other.responses])
      results.push(ratioResult(`route-vs-${peer}`, figures, {}, options.say))
    }
    return results
  } finally {
    agent.destroy()
    for (const { child } of servers) child.kill('SIGKILL')
    await redis.stop()
  }
}

/** Sends each request under a new key, and keeps the responses. */
class Caller {
  readonly responses: string[] = []
  readonly #route: string
  readonly #post: (key: string) => Promise<string>

  constructor(agent: http.Agent, server: Server, route: string) {
    this.#route = route
    this.#post = async (key) => (await post(agent, server.fastify, `/${route}`, key)).text
  }

  readonly run = async (): Promise<void> => {
    this.responses.push(await this.#post(randomUUID()))
  }

  /** A guard that stored nothing would be cheap, so one key is sent twice. */
  async assertReplay(): Promise<void> {
    const key = randomUUID()
    const first = await this.#post(key)
    this.responses.push(first)
    if ((await this.#post(key)) !== first) throw new Error(`/${this.#route} did not replay its response`)
  }
}

/** Each response names its own order, and no other order exists. */
async function assertOneOrderEach(pool: pg.Pool, peer: string, responses: readonly string[]): Promise<void> {
  const ids = responses.map((text) => (JSON.parse(text) as { orderId: string }).orderId)
  const { rows } = await pool.query(
    'select count(*)::int as written, count(named.id)::int as named from orders ' +
      'left join (select distinct unnest($1::bigint[]) as id) as named using (id)',
    [ids],
  )
  const { written, named } = rows[0]
  if (written === ids.length && named === ids.length) return
  throw new Error(
    `/guarded and /${peer} wrote ${written} orders for ${ids.length} requests, whose responses name ${named}`,
  )
}

/** Only one of the servers works during a slice. Redis counts with PostgreSQL. */
function meterOf(database: BenchDatabase, servers: readonly Server[]): CpuMeter {
  const meters = servers.map(({ child }) => withClient(database.cpu, child.pid ?? 0))
  return {
    read() {
      const used = meters.map((meter) => meter.read())
      const client = used.reduce((sum, one) => sum + one.client, 0)
      return { client, server: (used[0]?.server ?? 0) + programCpu('redis-server') }
    },
  }
}
