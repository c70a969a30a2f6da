/**
 * `npm run soak`: real processes under load (APIs, workers, relays with listeners, consumers, purges; some with a wrong
 * clock) and the database itself are killed at random or stopped beyond their leases, and some jobs kill their workers.
 * Afterwards the answers that callers and operators got are compared with the final state.
 *
 * `--kills N` default 300 · `--seed N` default at random; the same seed draws the same operations and disturbances, their
 * moments are the machine's · `--mutant ID` breaks the processes as `npm run mutants` does: then violations are due.
 * `--broker rabbitmq|kafka|sqs|service-bus` default rabbitmq; `npm run test:servers` installs Kafka and moto.
 * `--store postgres|mongodb` default postgres; MongoDB has three members, and `npm run test:servers` installs it.
 * The last line is `soak: 300 kills, 0 violations, seed 123`; the exit code is 1 with any violation.
 */
import { randomInt } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { rolldown } from 'rolldown'
import { pause } from '../../src/shared/waiting.ts'
import { seededRandom } from '../../test/support/seeded-random.ts'
import { freePort } from '../../tools/services/postgres.ts'
import { fakeProvider } from '../../tools/testing/provider/index.ts'
import { migrations } from '../build/migrations.ts'
import { mutants } from '../mutants/all.ts'
import { Tree } from '../mutants/tree.ts'
import { BROKERS } from './brokers/all.ts'
import { Callers } from './callers.ts'
import { check } from './check.ts'
import { checkKept } from './check-kept.ts'
import { checkTickets, pathsOf } from './check-tickets.ts'
import { factsOf, keptOf, ticketsOf } from './facts.ts'
import { History } from './history.ts'
import { DEADLY, SCOPE, TICKET } from './names.ts'
import { operate } from './operator.ts'
import { Slot } from './processes.ts'
import { STORES } from './stores/all.ts'
import { Buyers, type Ticket } from './tickets.ts'

const CALLERS = 6
/** Mean pause between disturbances, milliseconds. */
const BETWEEN_MS = 800
/** After the last disturbance: how long callers keep asking, and how long the rest may make no progress. Milliseconds. */
const SETTLE_MS = 60_000
const FOLDER = '.tmp/soak'
/** How often the operator redrives the job that kills its process. */
const ACTS = 3
/** A run of so many kills must reach every path. */
const ALL_PATHS_KILLS = 100
/** A burst may kill a worker that holds no job ahead. If all did, such a run adds up to so many. */
const MORE_BURSTS_MAX = 20
/** On a slow machine the callers go on after the last kill, so that the listener gets enough events. */
const OPERATIONS_PER_KILL_MIN = 2
/** Clocks of the processes, in turn, milliseconds from the right one. */
const CLOCKS_AHEAD_MS = [0, 3_600_000, -3_600_000]

const { values: asked } = parseArgs({
  options: {
    kills: { type: 'string', default: '300' },
    seed: { type: 'string' },
    mutant: { type: 'string' },
    broker: { type: 'string', default: 'rabbitmq' },
    store: { type: 'string', default: 'postgres' },
  },
})
const kills = Number(asked.kills)
const seed = Number(asked.seed ?? randomInt(1, 1_000_000))
if (!Number.isInteger(kills) || kills < 1 || kills > 100_000 || !Number.isSafeInteger(seed)) {
  console.error('--kills takes 1 to 100000, --seed a whole number')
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
const again = `npm run soak -- --store ${asked.store} --broker ${asked.broker} --kills ${kills} --seed ${seed}${asked.mutant === undefined ? '' : ` --mutant ${asked.mutant}`}`
console.log(`seed ${seed}; to repeat: ${again}`)

mkdirSync(FOLDER, { recursive: true })
const script = await bundleChild(asked.mutant)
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
let violations: readonly string[] = []
let done = 0
let failure: unknown
try {
  violations = await soak()
} catch (error) {
  // Printed at once, because the following steps may wait for the part that failed.
  failure = error
  console.error(error)
} finally {
  for (const slot of slots) slot.end()
  await history.close()
  await Promise.all([server.stop(), broker.stop(), provider.stop()])
}
for (const guarantee of new Set(violations.map((one) => one.split(':')[0]))) {
  console.log(`${violations.filter((one) => one.startsWith(`${guarantee}:`)).length} times ${guarantee}`)
}
for (const violation of violations.slice(0, 50)) console.log(`VIOLATION ${violation}`)
if (violations.length > 0) console.log(`history: ${historyFile}; to repeat: ${again}`)
console.log(`soak: ${done} kills, ${violations.length} violations, seed ${seed}`)
// No open handle may keep a finished run alive.
process.exit(violations.length > 0 || done < kills || failure !== undefined ? 1 : 0)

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
  for (const role of ['worker', 'worker', 'relay', 'relay', 'consumer', 'consumer', 'purge']) add(role)
  const deadly = server.once.define(DEADLY.kind, { claimsMax: DEADLY.claimsMax, handler: () => {} })
  await deadly.start({ scope: SCOPE, key: DEADLY.key, payload: null })
  let giveUpAt = Number.POSITIVE_INFINITY
  let stopped = false
  const callers = new Callers({ ports, history, random: seededRandom(seed), giveUpAt: () => giveUpAt })
  const hasEnough = () => stopped && callers.keys.length >= kills * OPERATIONS_PER_KILL_MIN
  const load = Promise.all(Array.from({ length: CALLERS }, (_, n) => callers.run(`c${n}`, hasEnough)))
  const operating = operate(server, history, { acts: ACTS, stopped: () => stopped })
  const kind = server.once.define(TICKET, { handler: (_op, _ticket: Ticket) => {} })
  const buyers = new Buyers({ kind, provider, random: seededRandom(seed + 2), giveUpAt: () => giveUpAt })
  await pause(2_000)
  await disturb(buyers)
  stopped = true
  await operating
  giveUpAt = performance.now() + SETTLE_MS
  await load
  console.log(`${callers.keys.length} operations were asked for; each is now repeated`)
  // Every request is repeated once more, as a late retry: no answer may change.
  const repeats = [...callers.keys]
  await Promise.all(
    Array.from({ length: CALLERS }, async () => {
      for (let one = repeats.pop(); one !== undefined; one = repeats.pop()) {
        await callers.ask(one.key, one.route, one.payload)
      }
    }),
  )
  const settles = async (): Promise<boolean> => {
    await buyers.ended()
    for (let fewest = Number.POSITIVE_INFINITY; ; await pause(500)) {
      const left = await server.left()
      if (left.length < fewest) giveUpAt = performance.now() + SETTLE_MS
      fewest = Math.min(fewest, left.length)
      if (left.length === 0 || performance.now() > giveUpAt) return left.length === 0
    }
  }
  for (let more = 1; (await settles()) && kills >= ALL_PATHS_KILLS && more <= MORE_BURSTS_MAX; more += 1) {
    if ((await server.stored()).lostAhead !== 0) break
    buyers.burst(`m${more}`, true)
  }
  if (broker.backlog !== undefined && (await server.left()).length > 0) console.log(await broker.backlog())
  // Lets the last messages arrive from the broker.
  await pause(500)
  const arrivals = (await broker.arrivals()).filter((one) => one.key !== undefined)
  const stored = await server.stored()
  const facts = await factsOf(server, stored, provider, arrivals)
  const kept = await keptOf(server, stored, provider, history.entries, from)
  console.log(`${arrivals.length} messages of orders reached the broker, and ${facts.projected.length} were applied`)
  const { appliesInOrder } = broker
  const tickets = ticketsOf(buyers.asked, stored, facts)
  const paths = Object.entries(pathsOf(tickets))
  console.log(paths.map(([path, count]) => `${count} ${path}`).join(', '))
  return [
    ...check(history.entries, { ...facts, appliesInOrder }),
    ...checkKept(history.entries, kept),
    ...checkTickets(tickets),
    ...paths.filter(([, count]) => count === 0 && kills >= ALL_PATHS_KILLS).map(([path]) => `not reached: ${path}`),
  ]
}

/** Kills and stops, one after the other. */
async function disturb(buyers: Buyers): Promise<void> {
  const random = seededRandom(seed + 1)
  const frozen: Promise<void>[] = []
  while (done < kills) {
    await pause(BETWEEN_MS * (0.3 + random() * 1.4))
    await server.revive()
    const draw = random()
    const slot = slots[Math.floor(random() * slots.length)] as Slot
    let what: string
    if (draw < 0.06) {
      what = await server.killPart(random)
    } else if (draw < 0.09) {
      what = await server.killAll()
    } else {
      if (!slot.isUp || slot.stopped) continue
      what = draw < 0.3 ? `SIGSTOP of a ${slot.name} beyond its lease` : `SIGKILL of a ${slot.name}`
      if (draw < 0.3) frozen.push(slot.freeze())
      else slot.kill()
    }
    done += 1
    buyers.buy(done)
    history.add({ kind: 'disturbed', at: performance.now(), what })
    if (done % 25 === 0) console.log(`${done}/${kills} kills, ${Math.round(performance.now() / 1000)} s`)
  }
  await Promise.all(frozen)
  await server.revive()
}

/** The processes start from one bundle, which takes a tenth of the time of compiling at each start. */
async function bundleChild(mutant: string | undefined): Promise<string> {
  const broken = mutants.find(({ id }) => id === mutant)
  if (mutant !== undefined && broken?.file.startsWith('src/') !== true) {
    console.error(
      `--mutant takes one of src: ${mutants
        .filter(({ file }) => file.startsWith('src/'))
        .map(({ id }) => id)
        .join(', ')}`,
    )
    process.exit(2)
  }
  const tree = broken === undefined ? undefined : new Tree(process.cwd())
  try {
    if (broken !== undefined) tree?.apply(broken)
    const folder = join(tree?.root ?? process.cwd(), 'scripts/soak')
    const build = await rolldown({
      input: join(folder, 'child.ts'),
      resolve: {
        alias: {
          './brokers/rabbitmq.ts': join(folder, `brokers/${asked.broker}.ts`),
          './stores/postgres-application.ts': join(folder, `stores/${asked.store}-application.ts`),
        },
      },
      external: (id) => !/^[./]/.test(id),
      platform: 'node',
      plugins: [migrations],
    })
    const file = `${FOLDER}/${process.pid}/child.mjs`
    await build.write({ file, format: 'esm', codeSplitting: false, sourcemap: 'inline' })
    await build.close()
    return file
  } finally {
    tree?.remove()
  }
}
