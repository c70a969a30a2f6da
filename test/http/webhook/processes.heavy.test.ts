/** The same event at three processes, one of which is killed. No delivery is repeated: each must get its 2xx at once. */
import { type ChildProcess, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once as event } from 'node:events'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { send } from '../../support/http/client.ts'
import { seconds, stripePost } from '../../support/http/signers.ts'
import { programOf } from '../../support/processes/program.ts'
import { type OrdersDatabase, openOrdersDatabase } from '../../support/scenes/orders-database.ts'

const SCRIPT = await programOf('webhook-route.ts')

let db: OrdersDatabase
let survivors: number[]
const children: ChildProcess[] = []

async function receiver(): Promise<number> {
  const child = spawn(process.execPath, [SCRIPT], {
    env: { ...process.env, DATABASE_URL: db.url },
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  children.push(child)
  return Number((await event(createInterface({ input: child.stdout }), 'line'))[0])
}

beforeAll(async () => {
  db = await openOrdersDatabase()
  survivors = await Promise.all([receiver(), receiver()])
})
afterAll(async () => {
  for (const child of children) child.kill('SIGKILL')
  await db.close()
})

let deliveries = 0

async function deliver(port: number, id: string, die = ''): Promise<number> {
  deliveries += 1
  const { headers, body } = stripePost({ id, pending_webhooks: deliveries }, { time: seconds() - (deliveries % 60) })
  return (await send(port, { path: '/', body, headers: { ...headers, 'x-die': die } })).status
}

test.each(['before', 'after', 'committed'])(
  'B91, B94, I1: with SIGKILL at "%s", an event has one effect and every other delivery gets 200',
  async (moment) => {
    const victim = await receiver()
    const [raced, id] = [randomUUID(), randomUUID()]
    const everywhere = [victim, ...survivors, victim, ...survivors]
    expect(await Promise.all(everywhere.map((port) => deliver(port, raced)))).toEqual(everywhere.map(() => 200))

    // The handler's insert waits for this lock, so the duplicates arrive while the victim holds the event.
    const blocker = await db.admin.connect()
    await blocker.query('begin; lock table orders')
    const dying = deliver(victim, id, moment).catch(() => 'died')
    const isHeld = async () =>
      (await db.admin.query("select from pg_locks where relation = 'orders'::regclass and not granted")).rowCount === 1
    await (moment === 'before' ? dying : eventually('the victim writes', isHeld))
    const others = Promise.all(survivors.map((port) => deliver(port, id)))
    await blocker.query('rollback').finally(() => blocker.release())

    expect([await dying, await others]).toEqual(['died', [200, 200]])
    expect([await db.count(raced), await db.count(id)]).toEqual([1, 1])
  },
)
