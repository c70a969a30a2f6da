/** The set-up that scenarios of guarded routes share: a server, its handler, and checks of answers. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { LiveOnce } from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'
import type { Adapter, Call, Reply, Route, ScenarioOptions, ScenarioStatus } from '../../../support/http/adapter.ts'
import { type Answered, type Sent, send } from '../../../support/http/client.ts'

/** A store, and the application's own writes on it. */
export interface World<Tx> {
  readonly once: LiveOnce<Tx>
  write(tx: Tx, name: string): Promise<void>
  count(name: string): Promise<number>
  /** Moves every stored instant into the past. */
  advance(ms: number): Promise<void>
  /** Of all routes. */
  readonly gate?: 'first-statement'
}

export interface Scenario {
  readonly name: string
  /** The ability that the case needs from a framework. */
  readonly needs?: string
  run<Tx>(adapter: Adapter, world: World<Tx>): Promise<void>
}

export const DAY_MS: number = 24 * 3_600_000
export const ORDER: string = JSON.stringify({ amount: 4200, currency: 'EUR' })
export const OTHER_ORDER: string = JSON.stringify({ amount: 9900, currency: 'EUR' })

/** One server, and counts of its handler's runs. */
export class Stage<Tx> {
  readonly name: string = randomUUID()
  readonly key: string = randomUUID()
  /** How often a handler started; with the gate at its first statement, how often it came to the second. */
  started = 0
  readonly world: World<Tx>
  port = 0

  constructor(world: World<Tx>) {
    this.world = world
  }

  /** A handler that writes once and answers. */
  handler(reply: (call: Call<Tx>) => Reply | Promise<Reply>): Route<Tx>['handler'] {
    return async (call) => {
      const { gate } = this.world
      if (gate === undefined) this.started += 1
      await this.world.write(call.once.tx, this.name)
      if (gate !== undefined) this.started += 1
      return await reply(call)
    }
  }

  post(sent: Partial<Sent> = {}): Promise<Answered> {
    return send(this.port, { path: '/orders', key: this.key, body: ORDER, ...sent })
  }

  /** For a route with a short `timeoutMs`, which a busy machine can miss: repeats a request that was cut off. */
  async postInTime(sent: Partial<Sent> = {}): Promise<Answered> {
    let answer = await this.post(sent)
    await eventually('the request is answered in time', async () => {
      if (answer.status !== 503 && answer.status !== 409) return true
      answer = await this.post(sent)
      return false
    })
    return answer
  }

  written(): Promise<number> {
    return this.world.count(this.name)
  }
}

export interface Setting<Tx> {
  readonly reply?: (call: Call<Tx>) => Reply | Promise<Reply>
  readonly options?: ScenarioOptions
  readonly routes?: (stage: Stage<Tx>) => readonly Route<Tx>[]
  readonly status?: ScenarioStatus
}

export async function staged<Tx>(
  adapter: Adapter,
  world: World<Tx>,
  { reply = () => created(), options = {}, routes, status }: Setting<Tx>,
  run: (stage: Stage<Tx>) => Promise<void>,
): Promise<void> {
  const stage = new Stage(world)
  const given = routes?.(stage) ?? [{ path: '/orders', options, handler: stage.handler(reply) }]
  const { gate } = world
  const served = await adapter.serve(
    world.once,
    gate === undefined ? given : given.map((route) => ({ ...route, options: { ...route.options, gate } })),
    status,
  )
  stage.port = served.port
  try {
    await run(stage)
  } finally {
    await served.close()
  }
}

export const json = (status: number, content: unknown, headers: Reply['headers'] = []): Reply => ({
  status,
  headers: [['content-type', 'application/json'], ...headers],
  body: JSON.stringify(content),
})

let orders = 0
export const created = (): Reply => {
  orders += 1
  return json(201, { id: orders }, [['location', `/orders/${orders}`]])
}

export function assertReplay(first: Answered, again: Answered): void {
  assert.equal(first.headers['idempotent-replayed'], undefined)
  assert.equal(again.headers['idempotent-replayed'], 'true')
  for (const answer of [first, again]) assert.equal(answer.headers['idempotency-recorded'], 'true')
  assert.equal(again.status, first.status)
  assert.deepEqual(again.body, first.body)
  for (const name of ['content-type', 'location', 'etag', 'content-disposition', 'content-encoding', 'link']) {
    assert.equal(again.headers[name], first.headers[name], name)
  }
}

export interface ProblemFacts {
  readonly retryable: boolean
  readonly safeNewKey: boolean
  readonly state: string
}

export function assertProblem(answer: Answered, status: number, code: string, facts?: ProblemFacts): void {
  assert.equal(answer.status, status, answer.text)
  assert.match(String(answer.headers['content-type']), /^application\/problem\+json/)
  assert.equal(answer.headers['cache-control'], 'no-store')
  // A link to a domain that the project does not own could lead anywhere.
  assert.equal(answer.headers['link'], undefined)
  assert.equal(answer.headers['idempotency-recorded'], undefined)
  const body = answer.json()
  assert.equal(body['code'], code)
  assert.equal(body['status'], status)
  for (const member of ['type', 'title', 'detail', 'operation_state'])
    assert.equal(typeof body[member], 'string', member)
  if (facts === undefined) return
  assert.equal(body['retryable'], facts.retryable)
  assert.equal(body['safe_new_key'], facts.safeNewKey)
  assert.equal(body['operation_state'], facts.state)
}
