/**
 * Callers: the load on two routes that are compared, the check of their work, and their CPU.
 *
 * @module
 */

import type { ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import type http from 'node:http'
import type pg from 'pg'
import { type CpuMeter, programCpu, withClient } from '../cpu.ts'
import type { BenchDatabase } from '../database.ts'
import { post } from '../http-client.ts'

/** Sends each request under a new key, and keeps the responses. */
export class Caller {
  readonly responses: string[] = []
  readonly #route: string
  readonly #post: (key: string) => Promise<string>

  constructor(agent: http.Agent, port: number, route: string) {
    this.#route = route
    this.#post = async (key) => (await post(agent, port, `/${route}`, key)).text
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
export async function assertOneOrderEach(pool: pg.Pool, result: string, responses: readonly string[]): Promise<void> {
  const ids = responses.map((text) => (JSON.parse(text) as { orderId: string }).orderId)
  const { rows } = await pool.query(
    'select count(*)::int as written, count(named.id)::int as named from orders ' +
      'left join (select distinct unnest($1::bigint[]) as id) as named using (id)',
    [ids],
  )
  const { written, named } = rows[0]
  if (written === ids.length && named === ids.length) return
  throw new Error(
    `the routes of ${result} wrote ${written} orders for ${ids.length} requests, whose responses name ${named}`,
  )
}

/** Only one of the servers works during a slice. Redis counts with PostgreSQL. */
export function meterOf(database: BenchDatabase, servers: readonly ChildProcess[]): CpuMeter {
  const meters = servers.map((child) => withClient(database.cpu, child.pid ?? 0))
  return {
    read() {
      const used = meters.map((meter) => meter.read())
      const client = used.reduce((sum, one) => sum + one.client, 0)
      return { client, server: (used[0]?.server ?? 0) + programCpu('redis-server') }
    },
  }
}
