/**
 * Http: guarded routes against the same handlers in a bare transaction, replays against a prepared select, a thousand
 * callers on one key, and memory under answers near the limit. Client and servers are processes of their own.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import http from 'node:http'
import { stripe } from '../src/adapters/webhooks/index.ts'
import { withClient } from './cpu.ts'
import { startDatabase } from './database.ts'
import { aboutDatabase } from './guard.ts'
import { type Got, post, type Server, send, startServer } from './http-client.ts'
import { fuzzGrowth } from './http-fuzz.ts'
import { mismatchTiming } from './http-timing.ts'
import { median, paired, quartiles } from './paired.ts'
import { type RatioGoal, type Result, ratioResult, valueResult } from './report.ts'
import { core, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const CALLERS = 64
const SLICE_MS = 500
const WARM_UP = 3_000
const WAITERS = 1_000
const HOT_WARM_UP = 5
const HOT_ROUNDS = 5
const HOT_LIMIT_MS = 200
const HOT_ACROSS_LIMIT_MS = 600
const LARGE_REQUESTS = 2_000
/** Largest answer that is kept (the default of responseBytesMax), bytes. */
const CAPTURE_BYTES = 262_144
/** Each answer is held as chunks, as a whole, and in what the driver sends. */
const COPIES = 6
const STRIPE = stripe({ secrets: 'whsec_bench' })

export async function httpSuite({ say, pairs = 9, only }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  const servers: Server[] = []
  const agent = new http.Agent({ keepAlive: true, maxSockets: CALLERS })
  // Connections that are not kept are opened anew, and a server's backlog takes half of a thousand: the others try again
  // after a second.
  const crowd = new http.Agent({ keepAlive: true, maxSockets: WAITERS, maxFreeSockets: WAITERS })
  const wanted = (name: string) => only === undefined || only === name
  try {
    const admin = database.pool({ max: 1 })
    await core.createOnce({ store: stores.postgres(admin) }).migrate()
    await admin.query('create table prepared (id int primary key, body text not null)')
    await admin.query(`insert into prepared values (1, '{"orderId":"1"}')`)
    const one = await startServer(database.url)
    servers.push(one)
    const results: Result[] = []
    const compare = async (name: string, candidate: Run, baseline: Run, goal: RatioGoal) => {
      if (!wanted(name)) return
      await database.settle()
      const cpu = withClient(database.cpu, one.child.pid ?? 0)
      const options = { candidate, baseline, callers: CALLERS, pairs, sliceMs: SLICE_MS, warmUp: WARM_UP, cpu }
      results.push(ratioResult(name, await paired(options), goal, say))
    }
    for (const framework of ['hono', 'fastify'] as const) {
      const port = one[framework]
      const bare = () => post(agent, port, '/bare', undefined)
      const cpuLimit = framework === 'hono' ? 2.9 : 2.5
      await compare(`http-${framework}`, () => post(agent, port, '/guarded', randomUUID()), bare, { cpuLimit })
      await compare(`http-${framework}-first`, () => post(agent, port, '/first', randomUUID()), bare, { cpuLimit: 2.3 })
    }
    await compare(
      'http-webhook',
      () => postEvent(agent, one.hono, '/webhook'),
      () => postEvent(agent, one.hono, '/webhook-bare'),
      {},
    )
    const key = randomUUID()
    await post(agent, one.hono, '/guarded', key)
    await compare(
      'http-replay',
      () => post(agent, one.hono, '/guarded', key),
      () => post(agent, one.hono, '/select', undefined),
      { limit: 0.85 },
    )
    if (wanted('http-hot-key')) {
      const two = await startServer(database.url)
      servers.push(two)
      for (const [name, ports, limit] of [
        ['http-hot-key', [one.hono], HOT_LIMIT_MS],
        ['http-hot-key-across', [one.hono, two.hono], HOT_ACROSS_LIMIT_MS],
      ] as const) {
        const late = await hotKeys(crowd, ports)
        const spread = { value: median(late), quartiles: quartiles(late), pairs: late.length }
        results.push(valueResult({ name, unit: 'ms', direction: 'lower', limit, ...spread }, say))
      }
    }
    if (wanted('http-rss')) results.push(await memory(agent, one, say))
    // The last use of this server: Express replaces the prototypes of requests, which may slow the other frameworks down.
    await compare(
      'http-express',
      () => post(agent, one.express, '/guarded', randomUUID()),
      () => post(agent, one.express, '/bare', undefined),
      {},
    )
    if (wanted('http-mismatch-timing')) results.push(await mismatchTiming(say))
    if (wanted('http-fuzz-growth')) results.push(await fuzzGrowth(say))
    return { ...aboutDatabase(database), results }
  } finally {
    agent.destroy()
    crowd.destroy()
    for (const { child } of servers) child.kill('SIGKILL')
    await database.stop()
  }
}

type Run = () => Promise<unknown>

/** Several executions, each with a key of its own; those of the warm-up open the connections and compile the code. */
async function hotKeys(agent: http.Agent, ports: readonly number[]): Promise<number[]> {
  const late: number[] = []
  for (let round = 0; round < HOT_WARM_UP + HOT_ROUNDS; round++) late.push(await hotKey(agent, ports))
  return late.slice(HOT_WARM_UP)
}

/** How much later than the execution's end the last of a thousand callers on one key has its answer, milliseconds. */
async function hotKey(agent: http.Agent, ports: readonly number[]): Promise<number> {
  const key = randomUUID()
  const answers = await Promise.all(
    Array.from({ length: WAITERS }, (_, at) => post(agent, ports[at % ports.length] ?? 0, '/hot', key)),
  )
  const fresh = answers.filter(({ replayed }) => !replayed)
  if (fresh.length !== 1) throw new Error(`${fresh.length} executions of one key`)
  const { at } = JSON.parse(answers[0]?.text ?? '{}') as { at: number }
  return Math.max(...answers.map((answer) => answer.receivedAt)) - at
}

/** Memory that answers near the limit take above the bare process, MiB. */
async function memory(agent: http.Agent, server: Server, say: (line: string) => void): Promise<Result> {
  const before = await server.rss()
  let peak = before
  let left = LARGE_REQUESTS
  const watch = setInterval(() => {
    server.rss().then(
      (rss) => {
        peak = Math.max(peak, rss)
      },
      () => {},
    )
  }, 50)
  const caller = async () => {
    for (; left > 0;) {
      left -= 1
      await post(agent, server.hono, '/large', randomUUID())
    }
  }
  await Promise.all(Array.from({ length: CALLERS }, caller))
  clearInterval(watch)
  const value = (peak - before) / 2 ** 20
  const limit = Math.round((CAPTURE_BYTES * CALLERS * COPIES) / 2 ** 20)
  return valueResult(
    { name: 'http-rss', value, unit: 'MiB', direction: 'lower', quartiles: [value, value], pairs: 1, limit },
    say,
  )
}

/** A new event of Stripe. The route without a guard gets a signed one too, so that the client does the same work. */
function postEvent(agent: http.Agent, port: number, path: string): Promise<Got> {
  const data = { object: { customer: 'c-7', amount: 4_200 } }
  return send(
    agent,
    port,
    path,
    STRIPE.sign({ id: `evt_${randomUUID()}`, type: 'payment_intent.succeeded', data }),
    200,
  )
}
