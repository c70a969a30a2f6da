/**
 * Shop: `demo --console`. It makes the shop's past, keeps orders coming, and serves the console until the signal aborts.
 *
 * @module
 */

import { randomBytes, randomUUID } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { engineOf } from '../../../../src/domain/operation/engine.ts'
import { createOnce } from '../../../../src/once/create-once.ts'
import { declareAsCommand } from '../../../../src/shared/background-checks-allowed.ts'
import { causeOf } from '../../../../src/shared/error-text.ts'
import { pause } from '../../../../src/shared/waiting.ts'
import { memoryBroker } from '../../../memory/broker/index.ts'
import { watchFolder } from '../../../services/watchdog.ts'
import { serveConsole } from '../../console-server.ts'
import type { CliIo } from '../../io.ts'
import { loadDrivers } from '../drivers.ts'
import { type App, definePrint, orderOf, type Shop, startApp } from './app.ts'
import { Backdating } from './backdate.ts'
import { Provider } from './provider.ts'
import { type Clues, customerOf, playScenes } from './scenes.ts'

const ROW_MS = 5_000
/** Orders slow down after about an hour, so a day adds some 6,000. The purge takes them after 30 days. */
const TRICKLE = { first: 2_001, briskOrders: 2_000, briskMs: 2_000, slowMs: 20_000 }
const HISTORY_MS = 7 * 86_400_000

/** The line of `--json`. */
export interface ShopFacts extends Clues {
  readonly url: string
  /** Path of the CSV file. */
  readonly statement: string
}

type Closing = (() => Promise<unknown>)[]

/** @param closing - Gets the steps of the cleanup, which the caller runs in reverse. */
export async function runShop(databaseUrl: string, isJson: boolean, io: CliIo, closing: Closing): Promise<void> {
  const shop = await openShop(databaseUrl, closing)
  const { clues, csv } = await playScenes(shop, io.signal)
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-demo-'))
  watchFolder(folder)
  closing.push(() => rm(folder, { recursive: true, force: true }))
  const statement = join(folder, `statement-${clues.day}.csv`)
  await writeFile(statement, csv)

  // A command does not purge, but this one is an application.
  declareAsCommand(false)
  const app = await startApp(shop, false)
  const cleanUp = app.worker.define('carts.clean-up', { handler: () => null, retentionMs: 3_600_000 })
  await app.worker.worker({ kinds: [cleanUp] }).start()
  await app.worker.schedule('carts.clean-up', { cron: '* * * * *', kind: cleanUp, payload: null }).start()
  await new Backdating(shop, io.signal).until(1, `operation where kind = 'invoices.export' and lease_until > now()`)

  const warehouse = shop.open().once
  const printer = warehouse.worker({ kinds: [definePrint(warehouse)], stopTimeoutMs: 0 })
  const input = createInterface({ input: process.stdin, terminal: false }).once('line', () => {
    printer.start().then(
      () => io.err('The worker for label.print runs.'),
      (error: unknown) => io.err(`The worker for label.print did not start: ${causeOf(error)}`),
    )
  })
  const writeRows = () =>
    Promise.all([app.web, app.worker, warehouse].map((one) => engineOf('demo', one).rows.writeNow()))
  const timer = setInterval(() => void writeRows(), ROW_MS)
  closing.push(async () => {
    clearInterval(timer)
    input.close()
  })
  await app.post(customerOf(0), orderOf(TRICKLE.first - 1))
  await writeRows()

  const served = await serveConsole(app.worker, { person: { name: 'demo', role: 'operator' } })
  closing.push(() => served.close())
  const facts = { url: served.url, ...clues, statement }
  io.out(isJson ? JSON.stringify(facts) : invitation(facts))
  await trickle(shop, app, io.signal)
}

async function openShop(connectionString: string, closing: Closing): Promise<Shop> {
  const { pg } = await loadDrivers(false)
  const schema = `effectively_once_demo_${randomBytes(4).toString('hex')}`
  const secrets = { current: 'demo', keys: { demo: randomBytes(32) } }
  // Ctrl+C also reaches a private server, which then ends the idle connections.
  const poolOf = (options: object) =>
    new pg.Pool({ connectionString, pipeline: true, ...options }).on('error', () => {})
  const own = poolOf({ max: 1 })
  const query: Shop['query'] = async (text, values = []) => (await own.query({ text, values })).rows
  closing.push(
    () => own.end(),
    () => query(`drop schema if exists "${schema}" cascade`),
  )
  const open: Shop['open'] = () => {
    const alive = new AbortController()
    setMaxListeners(0, alive.signal)
    const pool = poolOf({ max: 12, stream: () => new Socket({ signal: alive.signal }) })
    const once = createOnce({
      store: postgres(pool, { schema }),
      secrets,
      quiet: true,
      errorDetails: true,
      purge: { historyMs: HISTORY_MS },
    })
    const kill = () => {
      pool.end().catch(() => {})
      alive.abort()
      once.close().catch(() => {})
    }
    // The schema goes next, so no work is worth waiting for.
    closing.push(async () => kill())
    return { once, kill }
  }
  await open().once.migrate()
  await query(`create table "${schema}".books (book text not null, entry text not null)`)
  return { schema, provider: new Provider(), broker: memoryBroker(), open, query }
}

async function trickle({ provider }: Shop, app: App, signal: AbortSignal): Promise<void> {
  for (let number = TRICKLE.first; !signal.aborted; number += 1) {
    const [order, key] = [orderOf(number), randomUUID()]
    if (number % 11 === 0) provider.faults.set(order.order, 'busy')
    // The console should be seen to survive an outage of the database, so the shop does too.
    const post = () => app.post(customerOf(number), order, key).catch(() => {})
    await post()
    if (number % 7 === 0) await post()
    const meanMs = number < TRICKLE.first + TRICKLE.briskOrders ? TRICKLE.briskMs : TRICKLE.slowMs
    await pause(meanMs * (1 + 0.4 * Math.sin(number / 25)) * (0.7 + 0.6 * Math.random()), signal)
  }
}

function invitation(facts: ShopFacts): string {
  return `
The console of the shop: ${facts.url}

  Follow an order    search for: ${facts.order}
                     or its customer and key: ${facts.customer} ${facts.key}
                     or its provider key: ${facts.providerKey}
                     or its reference: ${facts.reference}
  A second charge    search for the customer: ${facts.paidTwice}
  Find a bug         open the parked refund, and read its error
  Resolve a call     the provider has charged globex's ${facts.unknownOrder}: {"id":"${facts.chargeId}"}
  Compare ${facts.day} with the effect charge: ${facts.statement}
  Press Enter here   to start the missing worker for label.print

Ctrl+C ends the demo and deletes its data.`
}
