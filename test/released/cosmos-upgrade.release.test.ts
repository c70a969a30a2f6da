/** Real processes of the last release and of today's code, on the stand-ins for Cosmos DB and Service Bus. */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once as next } from 'node:events'
import { ChangeFeedStartFrom } from '@azure/cosmos'
import { expect, onTestFinished, test } from 'vitest'
import type { cosmos } from '../../src/adapters/stores/cosmos/index.ts'
import { isRealAccount, openDatabase } from '../support/azure/cosmos/account.ts'
import { eventually } from '../support/eventually.ts'
import { programOf } from '../support/processes/program.ts'
import { type Commit, codeOf, PREVIOUS } from '../support/released-code.ts'
import { busScene } from '../support/scenes/service-bus.ts'

/** The shop's consumer fails once for every seventh payment, so each step has a waiting message. */
const PAYMENTS_PER_STEP = 8
const WAIT_MS = 120_000

test.skipIf(isRealAccount)(
  'on Cosmos DB, an upgrade and its rollback count each payment once, and book it once and in order',
  { timeout: 600_000 },
  async (context) => {
    const database = await openDatabase()
    onTestFinished(() => database.close())
    const { namespace, queue } = await busScene(context, { requiresSession: true })
    const { orders, own, connectionString } = database
    const env = {
      COSMOS: connectionString,
      DATABASE: orders.database.id,
      SERVICE_BUS: namespace.connectionString,
      QUEUE: queue,
    }
    const keys: string[] = []
    /** Sends each new payment to all of these processes at once. */
    const pay = async (...shops: Shop[]) => {
      for (let count = 0; count < PAYMENTS_PER_STEP; count += 1) {
        const key = randomUUID()
        keys.push(key)
        expect(await Promise.all(shops.map((shop) => shop.pay(key)))).toEqual(shops.map(() => keys.length))
      }
    }
    const booked = async () => ((await database.documents('ledger-o-1'))[0]?.['numbers'] ?? []) as number[]
    const expectEachOnce = async (shop: Shop) => {
      const numbers = keys.map((_, index) => index + 1)
      expect(await Promise.all(keys.map(shop.pay))).toEqual(numbers)
      await eventually('the last payment is booked', async () => (await booked()).includes(keys.length), WAIT_MS)
      expect(await booked()).toEqual(numbers)
    }

    const release = await codeOf<{ cosmos: typeof cosmos }>(PREVIOUS, ['cosmos'])
    await release.cosmos(orders, { own, ChangeFeedStartFrom }).migrate()
    const old = await startShop(PREVIOUS, env)
    await pay(old)
    await database.store().migrate()
    const today = await startShop('today', env)
    await pay(old, today)
    await pay(today)
    await expectEachOnce(old)

    await pay(old)
    await old.kill()
    await pay(today)
    await expectEachOnce(today)

    await pay(today)
    await today.kill()
    const restarted = await startShop(PREVIOUS, env)
    await pay(restarted)
    await expectEachOnce(restarted)
  },
)

type Shop = Awaited<ReturnType<typeof startShop>>

async function startShop(release: Commit | 'today', env: Readonly<Record<string, string>>) {
  const program = await programOf('cosmos-shop.ts', release)
  const child = spawn(process.execPath, [program], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  const exited = next(child, 'exit')
  const kill = async () => void (child.kill('SIGKILL') && (await exited))
  onTestFinished(kill)
  const [port] = await Promise.race([next(child.stdout, 'data'), exited.then(() => expect.unreachable('no start'))])

  /** Returns the number of the payment. */
  async function pay(key: string): Promise<unknown> {
    const request = { method: 'POST', headers: { 'idempotency-key': key } }
    let body: unknown
    await eventually(`${key} is served`, async () => {
      const response = await fetch(`http://127.0.0.1:${Number(port)}/orders/o-1`, request)
      body = await response.json()
      expect([201, 409, 503]).toContain(response.status)
      return response.status === 201
    })
    return body
  }
  return { kill, pay }
}
