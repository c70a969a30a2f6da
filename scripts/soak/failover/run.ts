/**
 * `npm run soak -- --failovers N`: replaces the primary under load (./faults.ts), and waits each time until every process has
 * committed on the new one. In the end the callers repeat all requests, so work that was lost runs again, and ./judge.ts decides.
 * No operator acts at any time.
 */
import { join } from 'node:path'
import { pause } from '../../../src/shared/waiting.ts'
import { seededRandom } from '../../../test/support/seeded-random.ts'
import { freePort } from '../../../tools/services/postgres.ts'
import { type FakeProvider, fakeProvider } from '../../../tools/testing/provider/index.ts'
import type { BrokerServer } from '../brokers/server.ts'
import { FOLDER } from '../bundle.ts'
import { Callers } from '../callers.ts'
import { type Entry, History } from '../history.ts'
import { verdictOf } from '../verdict.ts'
import { WaitLimit } from '../wait-limit.ts'
import type { Cluster } from './cluster.ts'
import { type Fault, faultsOf, laggingFaults } from './faults.ts'
import { Fleet, NAMES } from './fleet.ts'
import { countsOf, type Facts, isOwn, jobsRunIn, judge, mustBeReported, type Replacement } from './judge.ts'
import { BULK, orderOf } from './work.ts'

interface Options {
  readonly failovers: number
  readonly onlyLagging: boolean
  readonly seed: number
  readonly script: string
  readonly store: string
  readonly loadBroker: () => Promise<{ startServer(): Promise<BrokerServer> }>
  readonly waitMsMax: number
}

const CALLERS = 4
const LOOK_MS = 250
/** Several times what is promised, because a busy machine is no failure. The run prints the times. */
const RECOVERS_WITHIN_MS = 90_000
const WARNS_WITHIN_MS = 20_000
/** A process logs only so many causes of one warning, so later losses are read from the database's list. */
const WARNINGS_MAX = 50

/** Returns the exit code. */
export async function soakFailovers(options: Options): Promise<number> {
  const { seed, store, loadBroker } = options
  const historyFile = join(FOLDER, `failovers-${seed}.jsonl`)
  const history = new History(historyFile)
  const [cluster, broker, withKeys, withoutKeys] = await Promise.all([
    (store === 'mongodb' ? import('./mongodb.ts') : import('./postgres.ts')).then((file) => file.startCluster()),
    loadBroker().then((file) => file.startServer()),
    fakeProvider({ faults: { seed, rate: 0.05, perKeyMax: 1, kinds: ['answerLost', 'unavailable'] } }),
    fakeProvider({ keys: 'none' }),
  ])
  const PROVIDERS = JSON.stringify({ withKeys, withoutKeys })
  const env = { DATABASE_URL: cluster.url, BROKER_ADDRESS: broker.address, PROVIDERS }
  const ports = [await freePort(), await freePort()]
  const fleet = new Fleet({ script: options.script, env, ports, history })
  const run = new Run({
    ...options,
    cluster,
    broker,
    providers: [withKeys, withoutKeys],
    fleet,
    history,
    ports,
  })
  const findings = await run.findings().catch((error: unknown): undefined => {
    console.error(error)
  })
  await fleet.stop()
  await history.close()
  await Promise.all([cluster.stop(), broker.stop(), withKeys.stop(), withoutKeys.stop()])
  const { lines, summary, exitCode } = verdictOf(findings)
  for (const line of lines) console.log(line)
  if (exitCode !== 0) console.log(`history: ${historyFile}`)
  console.log(`soak: ${run.replacements.length} fail-overs on ${store}, ${summary}, seed ${seed}`)
  return exitCode
}

interface Parts extends Options {
  readonly cluster: Cluster
  readonly broker: BrokerServer
  readonly providers: readonly FakeProvider[]
  readonly fleet: Fleet
  readonly history: History
  readonly ports: readonly number[]
}

interface Caused extends Omit<Replacement, 'isReported'> {
  readonly replacedAt: number
  /** How many orders had been asked for when the processes had recovered. */
  readonly orders: number
  readonly isReported: () => boolean
}

class Run {
  readonly replacements: Caused[] = []
  readonly #parts: Parts
  readonly #callers: Callers
  /** For each call at which a job has ended `unknown`, how many replacements came before that. */
  #unknown: ReadonlyMap<string, number> = new Map()
  readonly #waitLimit = new WaitLimit(() => performance.now())

  constructor(parts: Parts) {
    this.#parts = parts
    const givesUp = () => this.#waitLimit.state !== 'waiting'
    this.#callers = new Callers({ ...parts, random: seededRandom(parts.seed), givesUp, restMs: parts.cluster.restMs })
  }

  async findings(): Promise<readonly string[]> {
    const { cluster, fleet, failovers, onlyLagging, seed, waitMsMax } = this.#parts
    await fleet.start()
    let isStopped = false
    const load = Promise.all(Array.from({ length: CALLERS }, (_, n) => this.#callers.run(`c${n}`, () => isStopped)))
    let hasStopped = false
    void load.then(() => (hasStopped = true))
    let stalled = await this.#stalled(0)
    const random = seededRandom(seed + 1)
    for (const fault of onlyLagging
      ? laggingFaults(failovers, random)
      : faultsOf(failovers, random, cluster.onlyPromotes)) {
      if (stalled.length === 0) stalled = await this.#cause(fault)
    }
    isStopped = true
    this.#waitLimit.begin(stalled.length === 0 ? waitMsMax : 0)
    await until(() => hasStopped, RECOVERS_WITHIN_MS)
    const left = await this.#settle(load.then(() => this.#callers.repeatAll(2 * CALLERS)))
    await fleet.stop()
    return [
      ...stalled.map((name) => `I12: ${name} commits nothing after fail-over ${this.replacements.length}`),
      ...left.map((what) => `I12: ${what}`),
      ...fleet.crashed.map((name) => `crashes: ${name} has ended by itself`),
      ...judge(await this.#facts(left.length === 0)),
    ]
  }

  /** Returns the processes that have not recovered. */
  async #cause(fault: Fault): Promise<readonly string[]> {
    const { cluster, fleet, history } = this.#parts
    await this.#noteUnknown()
    await this.#addBulk()
    if (fault.lagMs === 0 && fault.kind !== 'restart') await fleet.deploy()
    const lagging = () => this.#lagging(fault.lagMs)
    const loss = await cluster.replace(fault, { lagging, stopProcesses: () => fleet.stop() })
    const replacedAt = Date.now()
    const what = `${this.replacements.length + 1}: ${fault.kind}, ${fault.lagMs} ms of lag`
    history.add({ kind: 'disturbed', at: performance.now(), what })
    await fleet.start()
    const stalled = await this.#stalled(replacedAt)
    const seconds = ((Date.now() - replacedAt) / 1_000).toFixed(1)
    const remark = (await cluster.rejoin?.()) ?? ''
    // A slower process may warn during the next fault, so the window says which one it means.
    const since = this.replacements.at(-1)?.replacedAt ?? 0
    const listed = this.replacements.length < WARNINGS_MAX ? [] : ((await cluster.listedFrom?.()) ?? [])
    const isReported = () => [...fleet.lostFrom, ...listed].some((from) => from > since && from <= replacedAt)
    if (mustBeReported({ ...fault, loss })) await until(isReported, WARNS_WITHIN_MS)
    this.replacements.push({ ...fault, loss, replacedAt, isReported, orders: this.#callers.keys.length })
    const lost = `lost ${loss.marks.length} rows and ${loss.calls.length} records of calls`
    console.log(`${what}, ${lost}, ${stalled.length > 0 ? 'stalled' : 'recovered'} after ${seconds} s${remark}`)
    return stalled
  }

  async #addBulk(): Promise<void> {
    const request = { method: 'POST', headers: { 'idempotency-key': `${BULK.prefix}-${this.replacements.length}` } }
    const send = () => fetch(`http://127.0.0.1:${this.#parts.ports[0]}/bulk`, request)
    await until(
      () =>
        send().then(
          ({ ok }) => ok,
          () => false,
        ),
      RECOVERS_WITHIN_MS,
    )
  }

  /** The time counts from a commit, because the processes of a busy machine may make none for a while. */
  async #lagging(ms: number): Promise<void> {
    await this.#callers.served()
    await pause(ms)
    await this.#callers.served()
  }

  /** Waits until each process has committed, and a new event has reached the consumer. Returns those that are missing. */
  async #stalled(since: number): Promise<readonly string[]> {
    let missing = NAMES
    await until(async () => {
      const marks = await this.#parts.cluster.marks(since)
      const fresh = new Set(marks.filter(isOwn).map(({ n }) => n))
      missing = NAMES.filter((name) => !marks.some(({ by, n }) => by === name && fresh.has(n)))
      return missing.length === 0
    }, RECOVERS_WITHIN_MS)
    return missing
  }

  async #noteUnknown(): Promise<void> {
    const references = await this.#parts.cluster.unknownCalls()
    this.#unknown = new Map(references.map((one) => [one, this.#unknown.get(one) ?? this.replacements.length]))
  }

  /** Waits until `asking` has ended and no work is left, or the run gives up. Returns what is left. */
  async #settle(asking: Promise<unknown>): Promise<readonly string[]> {
    const { cluster, broker } = this.#parts
    let hasEnded = false
    void asking.then(() => (hasEnded = true))
    // The consumer's progress shows only in its rows.
    for (let [quietLooks, rows] = [0, 0]; ; await pause(4 * LOOK_MS)) {
      const [left, { length }] = [[...(await cluster.left())], await cluster.marks(0)]
      if (!hasEnded) left.push('callers have no answer')
      if (length !== rows || (await broker.holdsMessages?.()) === true) left.push('messages are on their way')
      rows = length
      quietLooks = left.length === 0 ? quietLooks + 1 : 0
      this.#waitLimit.see(left, this.#callers.answers + rows)
      if (quietLooks === 3 || this.#waitLimit.state !== 'waiting') return left
    }
  }

  async #facts(isFinished: boolean): Promise<Facts> {
    const { cluster, broker, providers, history, fleet } = this.#parts
    const answers = answersIn(history.entries)
    const orders = this.#callers.keys.map((request, at) => ({
      ...request,
      answers: answers.get(request.key) ?? [],
      after: this.replacements.filter((one) => one.orders <= at).length,
    }))
    await this.#noteUnknown()
    const published = new Set((await broker.arrivals()).flatMap((one) => (one.key === undefined ? [] : [one.n])))
    const calls = countsOf(providers.flatMap((one) => one.effects()).map(({ reference = '' }) => reference))
    const repeated = [...calls].flatMap(([reference, count]) => (count > 1 ? orderOf(reference) : []))
    const answeredTwice = repeated.filter((key) => new Set(answers.get(key)).size > 1)
    console.log(`warnings: ${[...countsOf(fleet.warnings)].map(([code, count]) => `${count} ${code}`).join(', ')}`)
    console.log(`${orders.length} orders, ${published.size} events, ${calls.size} calls`)
    const made = [...this.#unknown.keys()].filter((reference) => calls.has(reference)).length
    console.log(
      `${this.#unknown.size} jobs need a person, of which ${made} had made their call; ${jobsRunIn(this.replacements)} jobs ran in the lost windows`,
    )
    console.log(
      `${repeated.length} calls were repeated, ${answeredTwice.length} of them for a request that was answered, lost and sent again`,
    )
    const replacements = this.replacements.map((one) => ({ ...one, isReported: one.isReported() }))
    return {
      orders,
      replacements,
      marks: await cluster.marks(0),
      published,
      calls,
      unknown: this.#unknown,
      isFinished,
    }
  }
}

function answersIn(entries: readonly Entry[]): ReadonlyMap<string, readonly number[]> {
  const keys = new Map(entries.flatMap((entry) => (entry.kind === 'asked' ? [[entry.call, entry.key] as const] : [])))
  const answers = new Map<string, number[]>()
  for (const entry of entries) {
    if (entry.kind !== 'answered' || entry.outcome === undefined) continue
    const key = keys.get(entry.call) ?? ''
    answers.set(key, [...(answers.get(key) ?? []), Number(entry.outcome)])
  }
  return answers
}

async function until(isReached: () => boolean | Promise<boolean>, msMax: number): Promise<void> {
  const giveUpAt = performance.now() + msMax
  while (!(await isReached()) && performance.now() < giveUpAt) await pause(LOOK_MS)
}
