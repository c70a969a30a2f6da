/**
 * `npm run soak`: real processes under load (APIs, workers, relays with listeners, consumers, purges; some with a wrong
 * clock) and the database itself are killed at random or stopped beyond their leases, and some jobs kill their workers.
 * Afterwards the answers that callers and operators got are compared with the final state.
 *
 * `--kills N` default 300 · `--seed N` default at random; the same seed draws the same operations and disturbances, their
 * moments are the machine's · `--mutant ID` breaks the processes as `npm run mutants` does: then violations are due.
 * `--broker rabbitmq|kafka|sqs|service-bus` default rabbitmq; `npm run test:servers` installs Kafka and moto.
 * `--store postgres|mongodb` default postgres; MongoDB has three nodes, and `npm run test:servers` installs it.
 * `--failovers N` replaces the database so many times instead, under the workload of ./failover; with `--lagging`, always by a standby that lags.
 * `--wait-seconds N` default 600; the longest wait for unfinished work after the last kill.
 * The last line is `soak: 300 kills, 0 violations, seed 123`. The exit code is 1 with any violation, and 3 if the only
 * findings are work that was not finished.
 */
import { randomInt } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { pause } from '../../src/shared/waiting.ts'
import { seededRandom } from '../../test/support/seeded-random.ts'
import { freePort } from '../../tools/services/postgres.ts'
import { fakeProvider } from '../../tools/testing/provider/index.ts'
import { BROKERS } from './brokers/all.ts'
import { bundleChild, FOLDER } from './bundle.ts'
import { Callers } from './callers.ts'
import { check } from './check.ts'
import { checkHot } from './check-hot.ts'
import { checkKept } from './check-kept.ts'
import { checkTickets, pathsOf } from './check-tickets.ts'
import { factsOf, keptOf, ticketsOf, toursOf } from './facts.ts'
import { soakFailovers } from './failover/run.ts'
import { Faults } from './faults.ts'
import { History } from './history.ts'
import { DEADLY, SCOPE, TICKET } from './names.ts'
import { operate } from './operator.ts'
import { Slot } from './processes.ts'
import { STORES } from './stores/all.ts'
import { Buyers, type Ticket } from './tickets.ts'
import { checkTours, defineTours, Travellers } from './tours.ts'
import { verdictOf } from './verdict.ts'
import { WaitLimit } from './wait-limit.ts'

const CALLERS = 6
const LOOK_MS = 1_000
/** How often the operator redrives the job that kills its process. */
const ACTS = 3
/** A run of so many kills must reach every path. */
const ALL_PATHS_KILLS = 100
/** A burst may kill a worker that holds no prefetched job. If all did, such a run adds up to so many. */
const MORE_BURSTS_MAX = 20
/** On a slow machine the callers go on after the last kill, so that the listener gets enough events. */
const OPERATIONS_PER_KILL_MIN = 2
/** The listener begins with a backlog. If orders come slowly, it would otherwise get a batch only by chance. */
const SERVED_BEFORE_RELAYS = 30
const FIRST_BATCH_LOOKS_MAX = 60
/** Clocks of the processes, in turn, milliseconds from the right one. */
const CLOCKS_AHEAD_MS = [0, 3_600_000, -3_600_000]

const { values: asked } = parseArgs({
  options: {
    kills: { type: 'string', default: '300' },
    failovers: { type: 'string' },
    lagging: { type: 'boolean', default: false },
    seed: { type: 'string' },
    mutant: { type: 'string' },
    broker: { type: 'string', default: 'rabbitmq' },
    store: { type: 'string', default: 'postgres' },
    'wait-seconds': { type: 'string', default: '600' },
  },
})
const kills = Number(asked.failovers ?? asked.kills)
const seed = Number(asked.seed ?? randomInt(1, 1_000_000))
if (!Number.isInteger(kills) || kills < 1 || kills > 100_000 || !Number.isSafeInteger(seed)) {
  console.error('--kills and --failovers take 1 to 100000, --seed a whole number')
  process.exit(2)
}
const waitMsMax = Number(asked['wait-seconds']) * 1_000
if (!(waitMsMax >= 0)) {
  console.error('--wait-seconds takes 0 or more')
  process.exit(2)
}
const loadBroker = BROKERS.get(asked.broker)
if (loadBroker === undefined) {
  console.error(`--broker takes one of ${[...BROKERS.keys()].join(', ')}`)
  process.exit(2)
}
const loadStore = STORES.get(asked.store)
if (loadStore === undefined) {
  console.error(`--store takes one of ${[...STORES.keys()].join(', ')}`)
  process.exit(2)
}
const again = `npm run soak -- --store ${asked.store} --broker ${asked.broker} --${asked.failovers === undefined ? 'kills' : 'failovers'} ${kills}${asked.lagging ? ' --lagging' : ''} --seed ${seed}${asked.mutant === undefined ? '' : ` --mutant ${asked.mutant}`}`
console.log(`seed ${seed}; to repeat: ${again}`)

mkdirSync(FOLDER, { recursive: true })
if (asked.failovers !== undefined) {
  const script = await bundleChild('failover/child.ts', asked)
  process.exit(
    await soakFailovers({
      failovers: kills,
      onlyLagging: asked.lagging,
      seed,
      script,
      store: asked.store,
      loadBroker,
      waitMsMax,
    }),
  )
}
const script = await bundleChild('child.ts', asked)
const historyFile = join(FOLDER, `history-${seed}.jsonl`)
const history = new History(historyFile)
const [server, broker, provider] = await Promise.all([
  loadStore().then((file) => file.startServer()),
  loadBroker().then((file) => file.startServer()),
  fakeProvider({
    faults: { seed, rate: 0.1, perKeyMax: 2, kinds: ['answerLost', 'answerCut', 'connectionLost', 'unavailable'] },
  }),
])
const slots: Slot[] = []
const waitLimit = new WaitLimit(() => performance.now())
const givesUp = () => waitLimit.state !== 'waiting'
let findings: readonly string[] | undefined
let done = 0
try {
  findings = await soak()
} catch (error) {
  // Printed at once, because the following steps may wait for the part that failed.
  console.error(error)
} finally {
  await Promise.all(slots.map((slot) => slot.end()))
  await history.close()
  await Promise.all([server.stop(), broker.stop(), provider.stop()])
}
const { lines, summary, exitCode } = verdictOf(findings)
for (const line of lines) console.log(line)
if (exitCode !== 0) console.log(`history: ${historyFile}; to repeat: ${again}`)
console.log(`soak: ${done} kills, ${summary}, seed ${seed}`)
// No open handle may keep a finished run alive.
process.exit(exitCode)

async function soak(): Promise<readonly string[]> {
  await server.prepare()
  const from = await server.clock()
  const at = JSON.stringify({ url: provider.url, profile: provider.profile })
  const env = { DATABASE_URL: server.url, BROKER_ADDRESS: broker.address, PROVIDER: at }
  const ports = [await freePort(), await freePort()]
  const add = (role: string, more: Readonly<Record<string, string>> = {}): void => {
    const ahead = String(CLOCKS_AHEAD_MS[slots.length % CLOCKS_AHEAD_MS.length])
    slots.push(new Slot(role, script, { ...env, ...more, ROLE: role, CLOCK_AHEAD_MS: ahead }))
  }
  for (const port of ports) add('api', { PORT: String(port) })
  for (const role of ['worker', 'worker', 'consumer', 'consumer', 'purge']) add(role)
  const deadly = server.once.define(DEADLY.kind, { claimsMax: DEADLY.claimsMax, handler: () => {} })
  await deadly.start({ scope: SCOPE, key: DEADLY.key, payload: null })
  let stopped = false
  const callers = new Callers({ ports, history, random: seededRandom(seed), givesUp })
  const hasEnough = () => givesUp() || (stopped && callers.keys.length >= kills * OPERATIONS_PER_KILL_MIN)
  const load = Promise.all(Array.from({ length: CALLERS }, (_, n) => callers.run(`c${n}`, hasEnough)))
  const operating = operate(server, history, { acts: ACTS, stopped: () => stopped })
  const kind = server.once.define(TICKET, { handler: (_op, _ticket: Ticket) => {} })
  const buyers = new Buyers({ kind, provider, random: seededRandom(seed + 2), givesUp })
  const travellers = new Travellers(defineTours(server.once), seededRandom(seed + 3), givesUp)
  const onFault = (what: string): void => {
    done += 1
    buyers.buy(done)
    travellers.book(done)
    history.add({ kind: 'disturbed', at: performance.now(), what })
    if (done % 25 === 0) console.log(`${done}/${kills} kills, ${Math.round(performance.now() / 1000)} s`)
  }
  await Promise.all(slots.map((slot) => slot.ready()))
  for (let n = 0; n < SERVED_BEFORE_RELAYS; n += 1) await callers.served()
  for (const role of ['relay', 'relay']) add(role)
  const faults = new Faults({ server, slots, random: seededRandom(seed + 1), onFault, served: () => callers.served() })
  await Promise.all(slots.map((slot) => slot.ready()))
  if (kills >= ALL_PATHS_KILLS) await firstBatch()
  const ofFaults = await faults.run(kills).catch((error: unknown) => {
    // A node that starts too slowly ends the faults. The work up to here can still be judged.
    console.error(error)
    return [`not reached: the faults after number ${done}`]
  })
  console.log(faults.summary())
  stopped = true
  await operating
  waitLimit.begin(waitMsMax)
  const repeated = load.then(() => callers.repeatAll(CALLERS))
  const settled = () => settles(Promise.all([repeated, buyers.ended(), travellers.ended()]), callers)
  for (let more = 1; (await settled()) && kills >= ALL_PATHS_KILLS && more <= MORE_BURSTS_MAX; more += 1) {
    if ((await server.stored()).lostPrefetched !== 0) break
    buyers.burst(`m${more}`, true)
  }
  console.log(`${callers.keys.length} operations were asked for`)
  const ofWait = givesUp() ? [`I12: the run is ${waitLimit.state}`] : []
  return [...ofFaults, ...ofWait, ...(await judge(buyers, travellers, from))]
}

/** A kill during the backlog's batch would make the listener take its events one by one. */
async function firstBatch(): Promise<void> {
  for (let looks = 0; looks < FIRST_BATCH_LOOKS_MAX; looks += 1) {
    const stored = await server.stored().catch(() => undefined)
    if (stored?.notes.some(({ event }) => event !== undefined && event.among > 1) === true) return
    await pause(LOOK_MS)
  }
}

/** Waits until `asking` has ended and no work is left. False if the run gives up first. */
async function settles(asking: Promise<unknown>, callers: Callers): Promise<boolean> {
  let hasEnded = false
  void asking.then(() => (hasEnded = true))
  for (let emptyLooks = 0; !givesUp(); await pause(LOOK_MS)) {
    // On a busy machine MongoDB holds elections without a kill.
    const left = await server.left().catch(() => undefined)
    if (left !== undefined) waitLimit.see(left, callers.answers)
    // A look is several reads, so it can miss work that moves between them.
    emptyLooks = hasEnded && left?.length === 0 ? emptyLooks + 1 : 0
    if (emptyLooks === 2) return true
  }
  await asking
  return false
}

/** @param from - The database's clock before anything was stored. */
async function judge(buyers: Buyers, travellers: Travellers, from: number): Promise<readonly string[]> {
  const { state } = waitLimit
  if (state !== 'waiting' && broker.backlog !== undefined) console.log(await broker.backlog())
  // The facts are read one after the other, and would contradict each other if work went on.
  await Promise.all(slots.map((slot) => slot.end()))
  // Lets the last commits end, and the last messages arrive from the broker.
  await pause(state === 'waiting' ? 500 : 5_000)
  const arrivals = (await broker.arrivals()).filter((one) => one.key !== undefined)
  const stored = await server.stored()
  const brokerMayHold = state !== 'waiting' && ((await broker.holdsMessages?.()) ?? state === 'out of time')
  const facts = await factsOf(server, stored, provider, { arrivals, brokerMayHold })
  const kept = await keptOf(server, stored, provider, history.entries, from)
  console.log(`${arrivals.length} messages of orders reached the broker, and ${facts.projected.length} were applied`)
  if (broker.throttled !== undefined) console.log(`the broker throttled ${broker.throttled()} requests`)
  const { appliesInOrder } = broker
  const tickets = ticketsOf(buyers.asked, stored, facts)
  const paths = Object.entries(pathsOf(tickets))
  console.log(paths.map(([path, count]) => `${count} ${path}`).join(', '))
  const hot = await server.hot?.facts()
  if (hot !== undefined) console.log(`${hot.sold} sales on the hot document`)
  return [
    ...(hot === undefined ? [] : checkHot(hot)),
    ...check(history.entries, { ...facts, appliesInOrder }),
    ...checkKept(history.entries, kept),
    ...checkTickets(tickets),
    ...checkTours(toursOf(travellers.asked, stored), stored.notes),
    ...paths.filter(([, count]) => count === 0 && kills >= ALL_PATHS_KILLS).map(([path]) => `not reached: ${path}`),
  ]
}
