/**
 * `npm run drill:zoo`: drills every pair of examples/zoo. A mistake must be caught with its verdict and its advice in its window;
 * its twin must pass every window.
 *
 * `--only NAME,NAME` these pairs ·
 * `--workers N` the workers of a twin's drill, default 3 · `--untimed` prints the times without judging them, for busy
 * machines. The last line is `zoo: 36/36 caught, 36/36 twins clean, slowest 14 s`. The exit code is 1 if a mistake was
 * missed, a twin failed, or a pair or the whole zoo took too long.
 */
import { parseArgs } from 'node:util'
import { type Pair, pairs } from '../../examples/zoo/pairs.ts'
import type { Advice } from '../../tools/drill/advice/advise.ts'
import { type DrillOptions, drill } from '../../tools/drill/drill.ts'
import { adviceFor } from '../../tools/drill/report/findings.ts'
import { steps, verdictText } from '../../tools/drill/report/story.ts'
import type { WindowResult } from '../../tools/drill/run/campaign.ts'
import { startPostgres } from '../../tools/services/postgres.ts'
import { startRabbit } from '../../tools/services/rabbitmq.ts'

const PAIR_MS_MAX = 20_000
const ZOO_MS_MAX = 900_000
const WORKERS_MAX = 16
/** Most lines of a story. */
const LINES_MAX = 40

const { values: asked } = parseArgs({
  options: {
    only: { type: 'string' },
    workers: { type: 'string', default: '3' },
    untimed: { type: 'boolean', default: false },
  },
})
const workers = numberOf('--workers', asked.workers, 1, WORKERS_MAX)
const only = asked.only?.split(',')
const chosen = pairs.filter(({ name }) => only?.includes(name) ?? true)
const unknown = only?.filter((name) => !pairs.some((pair) => pair.name === name)) ?? []
if (chosen.length === 0 || unknown.length > 0)
  fail(`no such pair: ${unknown.join(', ')}; known: ${pairs.map(({ name }) => name).join(', ')}`)

interface Servers {
  readonly twin: DrillOptions
  readonly mistake: DrillOptions
  stop(): Promise<unknown>
}

/** How one pair has ended. */
interface Judged {
  readonly name: string
  readonly caught: boolean
  readonly clean: boolean
  readonly tookMs: number
}

const began = performance.now()
const servers = await startServers()
const judged: Judged[] = []
try {
  for (const pair of chosen) judged.push(await judge(pair, servers))
} finally {
  await servers.stop()
}
const count = (good: (pair: Judged) => boolean): string => `${judged.filter(good).length}/${judged.length}`
const [slowest] = judged.toSorted((a, b) => b.tookMs - a.tookMs)
const slowestMs = slowest?.tookMs ?? 0
const tookMs = performance.now() - began
console.log(
  `slowest: ${slowest?.name} ${(slowestMs / 1_000).toFixed(1)} s (limit ${PAIR_MS_MAX / 1_000} s); ` +
    `all: ${(tookMs / 1_000).toFixed(0)} s (limit ${ZOO_MS_MAX / 1_000} s)`,
)
console.log(
  `zoo: ${count(({ caught }) => caught)} caught, ${count(({ clean }) => clean)} twins clean, ` +
    `slowest ${Math.ceil(slowestMs / 1_000)} s`,
)
const right = judged.every(({ caught, clean }) => caught && clean)
const inTime = asked.untimed || (slowestMs <= PAIR_MS_MAX && tookMs <= ZOO_MS_MAX)
if (!right || !inTime) process.exitCode = 1

async function judge(pair: Pair, on: Servers): Promise<Judged> {
  const began = performance.now()
  // Both at once, because the drill of a mistake mostly waits for a missing effect.
  const [{ caught, advice, others }, twin] = await Promise.all([
    drillMistake(pair, on.mistake),
    drill(`examples/zoo/${pair.name}.fixed.ts`, on.twin),
  ])
  const alarms = twin.windows.filter(({ passed }) => !passed)
  const tookMs = performance.now() - began
  const clean = alarms.length === 0
  const isAdvised = advice?.cause === pair.advice
  const ok = isAdvised && clean
  console.log(
    `${ok ? 'ok  ' : 'FAIL'} ${pair.name.padEnd(28)} ${pair.verdict.padEnd(16)} ${pair.window.padEnd(48)} ` +
      `twin ${twin.windows.length - alarms.length}/${twin.windows.length}  ${(tookMs / 1_000).toFixed(1)} s`,
  )
  if (caught === undefined) {
    console.log(`     not caught; ${others.length === 0 ? 'all windows passed' : 'these were:'}`)
    for (const other of others) console.log(`       ${verdictText(other)}: ${other.name}`)
  }
  if (advice !== undefined && !isAdvised)
    console.log(`     advice ${advice.cause}, not ${pair.advice}: ${advice.sentence}`)
  for (const alarm of alarms) {
    console.log(`     false alarm in the twin: ${verdictText(alarm)}: ${alarm.name}`)
    const lines = alarm.run === undefined ? [] : steps(alarm.run)
    for (const line of lines.slice(0, LINES_MAX)) console.log(`     ${line}`)
  }
  return { name: pair.name, caught: isAdvised, clean, tookMs }
}

/** Starts at the expected window, and stops as soon as it has the expected verdict. */
async function drillMistake(
  { name, verdict, window }: Pair,
  options: DrillOptions,
): Promise<{
  readonly caught: WindowResult | undefined
  readonly advice: Advice | undefined
  readonly others: readonly WindowResult[]
}> {
  const isExpected = (one: WindowResult): boolean => one.name === window && verdictText(one) === verdict
  const enough = new AbortController()
  const { windows, trace } = await drill(`examples/zoo/${name}.ts`, {
    ...options,
    first: window,
    signal: enough.signal,
    onProgress: ({ latest }) => {
      if (isExpected(latest)) enough.abort()
    },
  })
  const caught = windows.find(isExpected)
  return {
    caught,
    advice: caught === undefined ? undefined : adviceFor(caught, { windows, trace }),
    others: windows.filter((one) => !one.passed && one.verdict !== undefined),
  }
}

async function startServers(): Promise<Servers> {
  const [postgres, rabbit] = await Promise.all([startPostgres({ forgetful: true }), startRabbit()])
  const optionsOf = async (kind: string, atOnce: number): Promise<DrillOptions> => {
    // Each worker has two runs at once, and each run needs a virtual host.
    const vhosts = Array.from({ length: 2 * atOnce }, (_, index) => `drill-${kind}-${index + 1}`)
    await rabbit.addVhosts(vhosts)
    return {
      databaseUrl: postgres.url,
      throwAway: 'postgres',
      amqpUrl: vhosts.map((name) => rabbit.urlOf(name)),
      workers: atOnce,
    }
  }
  return {
    twin: await optionsOf('twin', workers),
    mistake: await optionsOf('mistake', 1),
    stop: () => Promise.all([postgres.stop(), rabbit.stop()]),
  }
}

function numberOf(name: string, text: string, min: number, max: number): number {
  const value = Number(text)
  if (!Number.isInteger(value) || value < min || value > max) fail(`${name} takes a whole number, ${min} to ${max}`)
  return value
}

function fail(message: string): never {
  console.error(message)
  process.exit(2)
}
