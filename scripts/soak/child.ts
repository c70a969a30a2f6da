/**
 * One process of the soak: an API, a worker, a relay with a listener, a consumer or a purge.
 *
 * Environment: ROLE, PORT (api), DATABASE_URL, BROKER_ADDRESS, PROVIDER (an `At` as JSON), CLOCK_AHEAD_MS (the error of its
 * clock, on which nothing may depend). Leases are one to two seconds, so that the work of a dead process is taken over
 * within the run. A line on standard input names a signal, which the process sends itself when it next holds the hot document.
 */
import { writeSync } from 'node:fs'
import http from 'node:http'
import { createInterface } from 'node:readline'
import { setImmediate } from 'node:timers/promises'
import { idempotency, type NodeListener } from '../../src/adapters/frameworks/node/index.ts'
import { pause } from '../../src/shared/waiting.ts'
import { type At, type Charge, LEASE_MS } from '../../test/support/scenes/charge.ts'
// The bundle has the file of `--broker` in this place, so that a process loads only one vendor's client.
import { brokerAt, sourceAt } from './brokers/rabbitmq.ts'
import { DEADLY, FAILING, PROJECTION, SCOPE, TICKET, TOPIC } from './names.ts'
// The same for `--store`.
import { applicationAt } from './stores/postgres-application.ts'
import { ticketHandler } from './tickets.ts'
import { defineTours } from './tours.ts'

const env = process.env
putClockForward(Number(env['CLOCK_AHEAD_MS'] ?? 0))
const at = JSON.parse(env['PROVIDER'] ?? '{}') as At
const address = env['BROKER_ADDRESS'] ?? ''
const application = applicationAt(env['DATABASE_URL'] ?? '', env['ROLE'] ?? '', whileHolding)
const { once } = application
/** Here deaths are the rule, not a sign of a message that kills. */
const PATIENT = { leaseMs: LEASE_MS, claimsMax: 1_000, failuresMax: 1_000 }
const charges = once.define('charge.book', {
  ...PATIENT,
  handler: (op, charge: Charge) => application.chargeAndBook(op, at, charge),
})
const tickets = once.define(TICKET, {
  ...PATIENT,
  backoff: { minMs: 50, maxMs: 500 },
  handler: ticketHandler(application, at),
})
const { tour, seat } = defineTours(once, { ...PATIENT, backoff: { minMs: 50, maxMs: 500 } }, application.note)
const deadly = once.define(DEADLY.kind, {
  leaseMs: LEASE_MS,
  claimsMax: DEADLY.claimsMax,
  handler: () => process.kill(process.pid, 'SIGKILL'),
})

const signals: string[] = []
const parent = createInterface(process.stdin)
parent.on('line', (signal) => signals.push(signal))
parent.on('close', () => process.exit(0))

switch (env['ROLE'] ?? '') {
  case 'api':
    serve()
    break
  case 'worker':
    await once.worker({ kinds: [charges, tickets, tour, seat, deadly], pollMs: 200 }).start()
    break
  case 'relay':
    await listen()
    break
  case 'consumer':
    const consumer = once.consumer({
      name: PROJECTION,
      source: sourceAt(address),
      orderBy: true,
      prefetch: 50,
      concurrency: 4,
      leaseMs: 1_000,
      pollMs: 200,
      attemptsMax: 1_000,
      backoff: { minMs: 20, maxMs: 200 },
      handlers: {
        [TOPIC]: async ({ tx, message }) => {
          const { key, n } = message.body as { key: string; n: number }
          await application.project(tx, { key, n, id: message.id })
        },
      },
      // Only RabbitMQ keeps the messages of bookings out of the queue.
      otherTypes: 'ignore',
    })
    await consumer.start()
    break
  case 'purge':
    void purge()
    break
  default:
    throw new Error(`no such role: ${env['ROLE']}`)
}
process.stdout.write('ready\n')

async function whileHolding(): Promise<void> {
  const signal = signals.pop()
  if (signal === undefined) return
  // This pause exceeds `settleAfterMs`, so a call that left after it could charge twice. From this phase of the event
  // loop the process continues with its timers, which abort such calls.
  await setImmediate()
  writeSync(process.stdout.fd, 'holds\n')
  process.kill(process.pid, signal)
}

function listen(): Promise<unknown> {
  const relay = { leaseMs: 1_500, publishTimeoutMs: 500, pollMs: 200, backoff: { minMs: 50, maxMs: 500 } }
  return once.listen(
    {
      notes: {
        topics: [TOPIC],
        leaseMs: 1_000,
        pollMs: 200,
        attemptsMax: 1_000,
        backoff: { minMs: 100, maxMs: 800 },
        async handleBatch({ tx, messages }) {
          for (const { body, attempt } of messages) {
            const { key, n } = body as { key: string; n: number }
            await application.note(tx, { key, event: { n, attempt, among: messages.length } })
            if (FAILING.keys.test(key) && n % 10 === 1 && attempt <= FAILING.times) throw new Error('not yet')
          }
        },
      },
    },
    { broker: brokerAt(address), brokerTopics: [TOPIC], relay },
  )
}

/** Cleans up all the time, as if everything were past its time. */
async function purge(): Promise<never> {
  for (;;) {
    await once.admin.purge({ batchRows: 50, restMs: 0 }).catch(() => {})
    await pause(250)
  }
}

function putClockForward(aheadMs: number): void {
  const Right = Date
  const now = (): number => Right.now() + aheadMs
  globalThis.Date = new Proxy(Right, {
    construct: (target, given) => Reflect.construct(target, given.length === 0 ? [now()] : given) as Date,
    get: (target, name) => (name === 'now' ? now : (Reflect.get(target, name) as unknown)),
  })
}

function serve(): void {
  const options = { scope: () => SCOPE, whenInProgress: 'wait', waitMs: 3_000, onError: () => {} } as const
  const routes: Readonly<Record<string, NodeListener>> = {
    '/order': idempotency(once, { ...options, operation: 'order' }, async (request, response, { tx, key, outbox }) => {
      const { payload } = (await bodyOf(request)) as { payload: string }
      const { id, ...counted } = await application.order(tx, key as string, payload)
      await outbox.add({ topic: TOPIC, orderingKey: counted.key, payload: counted })
      answer(response, 201, { outcome: id })
    }),
    '/charge': idempotency(
      once,
      { ...options, operation: 'charge', mode: 'run', run: PATIENT },
      async (request, response, { op, key }) => {
        const { payload } = (await bodyOf(request)) as { payload: string }
        const delivery = payload.startsWith('r') ? 'reconciled' : 'keyed'
        const { charge } = await application.chargeAndBook(op, at, { reference: key as string, delivery })
        answer(response, 201, { outcome: charge })
      },
    ),
    '/job': idempotency(once, { ...options, operation: 'job' }, async (request, response, { tx, key }) => {
      const { payload } = (await bodyOf(request)) as { payload: string }
      const charge: Charge = { reference: key as string, delivery: payload.startsWith('r') ? 'reconciled' : 'keyed' }
      await charges.startIn(tx, { scope: SCOPE, key: key as string, payload: charge })
      answer(response, 202, { outcome: 'accepted' })
    }),
  }
  http
    .createServer((request, response) => {
      const route = routes[request.url ?? '']
      if (route === undefined) response.writeHead(404).end()
      else route(request, response)
    })
    .listen(Number(env['PORT']), '127.0.0.1')
}

async function bodyOf(request: http.IncomingMessage): Promise<unknown> {
  const chunks: Buffer[] = []
  for await (const chunk of request) chunks.push(chunk as Buffer)
  return JSON.parse(Buffer.concat(chunks).toString('utf8')) as unknown
}

function answer(response: http.ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
}
