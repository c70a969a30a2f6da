/**
 * Bench: `npm run bench -- SUITE... [--json]`. Figures are ratios within one run; see docs/reference/performance.md.
 *
 * @module
 */

import { readFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { Argument, Command, InvalidArgumentError, Option } from 'commander'
import { bulkSuite } from './bulk.ts'
import { compareSuite } from './compare/suite.ts'
import { controlsSuite } from './controls/suite.ts'
import { guardSuite } from './guard.ts'
import { httpSuite } from './http.ts'
import { importSuite } from './import.ts'
import { inboxSuite } from './inbox.ts'
import { listenersSuite } from './listeners.ts'
import { orderSuite } from './order.ts'
import { outboxSuite } from './outbox.ts'
import { poolSuite } from './pool.ts'
import { purgeSuite } from './purge.ts'
import { relaySuite } from './relay.ts'
import { repeatsSuite } from './repeats.ts'
import type { Report } from './report.ts'
import { runSuite } from './run.ts'
import { scaleSuite } from './scale.ts'
import { showSuite } from './show.ts'
import { statementSuite } from './statement.ts'
import type { Suite, SuiteResult } from './suite.ts'

const SUITES: Readonly<Record<string, Suite>> = {
  guard: guardSuite,
  pool: poolSuite,
  outbox: outboxSuite,
  relay: relaySuite,
  inbox: inboxSuite,
  order: orderSuite,
  listeners: listenersSuite,
  http: httpSuite,
  run: runSuite,
  controls: controlsSuite,
  compare: compareSuite,
  scale: scaleSuite,
  purge: purgeSuite,
  repeats: repeatsSuite,
  show: showSuite,
  bulk: bulkSuite,
  statement: statementSuite,
  import: importSuite,
  // These run sources, which the other suites must not have in their process.
  console: async (options) => (await import('./console.ts')).consoleSuite(options),
  capacity: async (options) => (await import('./capacity.ts')).capacitySuite(options),
  // Loaded on request, so that the other suites run without Express and the SDKs in their process.
  distance: async (options) => (await import('./distance/suite.ts')).distanceSuite(options),
  telemetry: async (options) => (await import('./telemetry.ts')).telemetrySuite(options),
}

/** Loaded on request, so that the other suites run without MongoDB's driver in their process. */
const MONGODB_SUITES: Readonly<Record<string, Suite>> = {
  distance: async (options) => (await import('./mongodb/distance.ts')).distanceSuite(options),
  guard: async (options) => (await import('./mongodb/guard.ts')).guardSuite(options),
  shop: async (options) => (await import('./mongodb/shop.ts')).shopSuite(options),
  relay: async (options) => (await import('./mongodb/messages.ts')).relaySuite(options),
  inbox: async (options) => (await import('./mongodb/messages.ts')).inboxSuite(options),
}

interface Flags {
  readonly json: boolean
  readonly pairs?: number
  readonly only?: string
  readonly messages?: number
  readonly broker?: 'rabbitmq' | 'kafka'
  readonly store?: 'postgres' | 'mongodb'
  readonly strict: boolean
}

const program: Command = new Command('bench')
  .description('Measures suites on private, durable services and compares them with their goals.')
  .addArgument(new Argument('<suites...>', 'what to measure').choices(Object.keys({ ...SUITES, ...MONGODB_SUITES })))
  .option('--json', 'one line of JSON, last', false)
  .option('--pairs <n>', 'pairs of slices, or repetitions', atLeast(1))
  .option(
    '--messages <n>',
    'fewer messages than the goals are about (relay, inbox, order, listeners, controls, compare, distance, scale, repeats, capacity, show, console, statement)',
    atLeast(1_000),
  )
  .option('--only <name>', 'only the result of this name')
  .addOption(new Option('--broker <name>', 'of relay and inbox; default rabbitmq').choices(['rabbitmq', 'kafka']))
  .addOption(
    new Option('--store <name>', 'of distance, guard, relay, inbox and shop; default postgres').choices([
      'postgres',
      'mongodb',
    ]),
  )
  .option('--strict', 'exit 1 when a goal is missed', false)
  .action(async (names: string[], flags: Flags) => {
    const lacking = names.filter((name) => !(name in (flags.store === 'mongodb' ? MONGODB_SUITES : SUITES)))
    if (lacking.length > 0)
      program.error(`error: --store ${flags.store ?? 'postgres'} has no suite ${lacking.join(', ')}`)
    const reports: SuiteResult[] = []
    for (const name of names) reports.push(await measure(name, flags))
    const report: Report = {
      suite: names.join(' '),
      versions: Object.fromEntries(
        [packageVersions(), ...reports.map(({ versions }) => versions)].flatMap((one) => Object.entries(one)),
      ),
      durable: reports.every(({ durable }) => durable),
      results: reports.flatMap(({ results }) => results),
    }
    console.log(
      Object.entries(report.versions)
        .map((entry) => entry.join(' '))
        .join(', '),
    )
    if (flags.strict && report.results.some((result) => result.ok === false)) process.exitCode = 1
    if (flags.json) console.log(JSON.stringify(report))
  })

function measure(name: string, flags: Flags): Promise<SuiteResult> {
  const suite = (flags.store === 'mongodb' ? MONGODB_SUITES : SUITES)[name]
  if (suite === undefined) throw new InvalidArgumentError(name)
  console.log(`${name}: ${process.version} on ${cpus().length} CPUs (${cpus()[0]?.model ?? 'unknown'})`)
  return suite({ say: (line) => console.log(line), ...flags })
}

function atLeast(min: number): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (!Number.isInteger(value) || value < min || value > 1_000_000) {
      throw new InvalidArgumentError(`takes ${min} to 1000000`)
    }
    return value
  }
}

function packageVersions(): Record<string, string> {
  const versionOf = (folder: string): string => {
    const text = readFileSync(new URL(`../${folder}package.json`, import.meta.url), 'utf8')
    const { version }: { version: string } = JSON.parse(text)
    return version
  }
  return {
    'effectively-once': versionOf(''),
    node: process.versions.node,
    pg: versionOf('node_modules/pg/'),
    amqplib: versionOf('node_modules/amqplib/'),
    kafkajs: versionOf('node_modules/kafkajs/'),
  }
}

// The servers share the terminal's process group and stop too. The resulting client errors are not reported.
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    console.error('interrupted; nothing was measured')
    process.exit(signal === 'SIGINT' ? 130 : 143)
  })
}
await program.parseAsync()
