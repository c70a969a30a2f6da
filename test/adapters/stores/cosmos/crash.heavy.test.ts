/** Two processes of a shop on Cosmos DB, which has old documents and a quota. They are killed in turn while answers get lost and a replica lags. */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once as next } from 'node:events'
import { expect, test } from 'vitest'
import { pause } from '../../../../src/shared/waiting.ts'
import { isRealAccount } from '../../../support/azure/cosmos/account.ts'
import { type CosmosStandIn, failure, type Request } from '../../../support/azure/cosmos/stand-in.ts'
import { eventually } from '../../../support/eventually.ts'
import { programOf } from '../../../support/processes/program.ts'
import { cosmosScene } from '../../../support/scenes/cosmos.ts'
import { busScene } from '../../../support/scenes/service-bus.ts'
import { sized } from '../../../support/sized.ts'

const KILLS = sized(1, 1, 15)
const ORDERS = ['o-1', 'o-2', 'o-3', 'o-4']
const WAIT_MS = 300_000
/** What a batch contains at which a process dies: a record, a mark, a copy of a message, a lease, a waiting message. */
const MOMENTS = ['once.record.', 'once.mark.', '"kind":"message"', '"kind":"lane"', '"waiting.']

/** Every eleventh batch is applied, and its answer lost. */
function loseAnswers(standIn: CosmosStandIn, lost = 0): void {
  let batches = 0
  standIn.next(
    ({ kind }) => kind === 'batch' && ++batches > 10,
    (apply) => {
      apply()
      loseAnswers(standIn, lost + 1)
      return lost % 2 === 0 ? 'cut' : failure(408)
    },
  )
}

test.skipIf(isRealAccount)(
  'I1, I7, I8, I9: after kills each payment is counted once, and booked once and in order',
  { timeout: 900_000 },
  async (context) => {
    const { database, stored } = await cosmosScene(context)
    const { namespace, queue, holds } = await busScene(context, { requiresSession: true })
    const { standIn, orders, own } = database
    standIn.container(orders).addOld(500)
    standIn.throughput.unitsPerSecond = 400
    standIn.delayMs = 5
    const program = await programOf('cosmos-shop.ts')
    const start = async () => {
      const name = randomUUID().slice(0, 8)
      const cosmos = { COSMOS: database.connectionString, DATABASE: orders.database.id, NAME: name }
      const env = { ...cosmos, SERVICE_BUS: namespace.connectionString, QUEUE: queue }
      const child = spawn(process.execPath, [program], { env, stdio: ['ignore', 'pipe', 'inherit'] })
      const exited = next(child, 'exit')
      const kill = async () => void (child.kill('SIGKILL') && (await exited))
      context.onTestFinished(kill)
      const [port] = await Promise.race([next(child.stdout, 'data'), exited.then(() => expect.unreachable('no start'))])
      return { name, kill, url: `http://127.0.0.1:${Number(port)}` }
    }
    const shops = await Promise.all([start(), start()])
    const containers = [standIn.container(orders), standIn.container(own)]
    const replicating = setInterval(() => {
      for (const container of containers) container.replicaLsn = container.lsn
    }, 300)
    let isOpen = true
    context.onTestFinished(() => {
      isOpen = false
      clearInterval(replicating)
    })
    loseAnswers(standIn)

    let requests = 0
    const pay = async (order: string): Promise<unknown> => {
      const init = { method: 'POST', headers: { 'idempotency-key': `"${randomUUID()}"` } }
      const answers: unknown[] = []
      // The second answer is a replay, or the result of a duplicate that has lost at its commit.
      const send = async () => {
        const response = await fetch(`${shops[++requests % 2]?.url}/orders/${order}`, init)
        const body = await response.json()
        if (response.status === 201) answers.push(body)
      }
      await eventually(
        'two answers',
        () =>
          send()
            .catch(() => pause(200))
            .then(() => answers.length === 2),
        WAIT_MS,
      )
      expect(answers[1]).toBe(answers[0])
      return answers[0]
    }
    const paying = Promise.all(
      ORDERS.map(async (order) => {
        const answers: unknown[] = []
        for (; isOpen; await pause(500)) answers.push(await pay(order))
        return answers
      }),
    )
    const senderOf = ({ headers }: Request) => shops.findIndex(({ name }) => headers['x-ms-useragent']?.includes(name))
    const killing = async () => {
      for (let kills = 0; kills < KILLS; kills += 1) {
        const moment = MOMENTS[kills % MOMENTS.length] ?? ''
        let isDead = false
        standIn.next(
          (request) =>
            request.kind === 'batch' && senderOf(request) >= 0 && JSON.stringify(request.body).includes(moment),
          async (apply, request): Promise<'cut'> => {
            apply()
            const at = senderOf(request)
            await shops[at]?.kill()
            shops[at] = await start()
            isDead = true
            return 'cut'
          },
        )
        await eventually(`a kill at ${moment}`, () => isDead, WAIT_MS)
      }
      isOpen = false
    }
    const [answers] = await Promise.all([paying, killing()])

    const numbers = answers.map((ofOrder) => ofOrder.map((_, index) => index + 1))
    expect(answers).toEqual(numbers)
    const ledgers = () =>
      ORDERS.map((order) => containers[0]?.get(JSON.stringify([`ledger-${order}`]), 'ledger')?.['numbers'] ?? [])
    await eventually('all are booked', () => ledgers().flat().length >= numbers.flat().length, WAIT_MS)
    const isLeft = ({ kind }: Record<string, unknown>) => ['message', 'waiting', 'quarantine'].includes(String(kind))
    await eventually('no message is left', () => containers[1]?.documents().some(isLeft) === false, WAIT_MS)
    await holds(0)
    expect(ledgers()).toEqual(numbers)
    expect((await Promise.all(ORDERS.map(stored))).flat()).toMatchObject(
      numbers.map(({ length }) => ({ payments: length })),
    )
  },
)
