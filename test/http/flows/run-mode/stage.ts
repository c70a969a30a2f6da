/** One route of mode `run` on a server of its own, and the set-up that its cases share. */
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import type { Adapter, Call, Reply, ScenarioOptions } from '../../../support/http/adapter.ts'
import { type Answered, type Sent, send } from '../../../support/http/client.ts'
import { Latch } from '../../../support/http/latch.ts'
import type { World } from '../scenarios/stage.ts'

export interface RunScenario {
  readonly name: string
  /** The ability that the case needs from a framework. */
  readonly needs?: string
  run<Tx>(adapter: Adapter, world: World<Tx>): Promise<void>
}

export const ORDER: string = JSON.stringify({ amount: 4200 })
export const CREATED: Reply = { status: 201, headers: [['content-type', 'application/json']], body: '{"id":1}' }

/** An error of a client for an answer of its provider. */
export const answered = (status: number): Error & { status: number } =>
  Object.assign(new Error(`status ${status}`), { status })

/** One route of mode `run`, and the calls that its provider has received. */
export class RunStage<Tx> {
  readonly name: string = randomUUID()
  readonly key: string = randomUUID()
  started = 0
  /** Keys that the provider was called with. */
  readonly calls: string[] = []
  readonly world: World<Tx>
  port = 0

  constructor(world: World<Tx>) {
    this.world = world
  }

  /** An effect whose calls are counted; `answer` throws the errors of a provider's client. */
  charge(call: Call<Tx>, answer: (attempt: number) => { readonly id: number } = () => ({ id: 1 })): Promise<unknown> {
    return call.once.op.effect('charge', {
      request: { amount: 4200 },
      delivery: 'keyed',
      patienceMs: 0,
      call: (_request, { idempotencyKey }) => {
        this.calls.push(idempotencyKey)
        return answer(this.calls.length)
      },
    })
  }

  book(call: Call<Tx>): Promise<void> {
    return call.once.op.transaction('book', ({ tx }) => this.world.write(tx, this.name))
  }

  post(sent: Partial<Sent> = {}): Promise<Answered> {
    return send(this.port, { path: '/orders', key: this.key, body: ORDER, ...sent })
  }

  written(): Promise<number> {
    return this.world.count(this.name)
  }
}

export async function staged<Tx>(
  adapter: Adapter,
  world: World<Tx>,
  handler: (call: Call<Tx>, stage: RunStage<Tx>) => Promise<Reply>,
  run: (stage: RunStage<Tx>) => Promise<void>,
  options: ScenarioOptions = {},
): Promise<void> {
  const stage = new RunStage(world)
  const route = {
    path: '/orders',
    options: { mode: 'run' as const, ...options },
    handler: (call: Call<Tx>) => {
      stage.started += 1
      return handler(call, stage)
    },
  }
  const served = await adapter.serve(world.once, [route])
  stage.port = served.port
  try {
    await run(stage)
  } finally {
    await served.close()
  }
}

/** `run` while the first request has called its provider and stands still until `goOn`; `first` is its answer. */
export function besideOwner<Tx>(
  adapter: Adapter,
  world: World<Tx>,
  run: (stage: RunStage<Tx>, first: Promise<Answered>, goOn: () => void) => Promise<void>,
  options?: ScenarioOptions,
): Promise<void> {
  const latch = new Latch()
  return staged(
    adapter,
    world,
    async (call, stage) => {
      await stage.charge(call)
      await latch.wait()
      return CREATED
    },
    async (stage) => {
      const first = stage.post()
      await latch.reached
      await run(stage, first, latch.open)
    },
    options,
  )
}

/** A request whose answer the test does not wait for. */
export function hangUp(port: number, key: string): http.ClientRequest {
  const request = http.request({
    port,
    method: 'POST',
    path: '/orders',
    headers: { 'idempotency-key': key, 'content-type': 'application/json', 'x-tenant': 'acme' },
  })
  request.on('error', () => {})
  request.end(ORDER)
  return request
}
