/** One streamed route on a store of its own, with a caller that reads it bit by bit. */
import { randomUUID } from 'node:crypto'
import { onTestFinished } from 'vitest'
import { createOnce, type LiveOnce, type LiveOp } from '../../../src/index.ts'
import { inMemory, type Place } from '../../support/books/places.ts'
import { eventually } from '../../support/eventually.ts'
import type { ScenarioOptions } from '../../support/http/adapter.ts'
import type { WayToStream, Work } from './ways-to-stream.ts'

export const down = (): Error => Object.assign(new Error('down'), { status: 503 })

export class Reading {
  readonly status: number
  readonly headers: Headers
  text = ''
  /** Whether the body has ended cleanly. */
  readonly ended: Promise<boolean>

  constructor({ status, headers, body }: Response) {
    this.status = status
    this.headers = headers
    this.ended = this.#read(body).then(
      () => true,
      () => false,
    )
  }

  async #read(body: Response['body']): Promise<void> {
    for await (const chunk of body ?? []) this.text += Buffer.from(chunk as Uint8Array).toString()
  }

  has(text: string): Promise<void> {
    return eventually(`the caller has "${text}"`, () => this.text.includes(text))
  }
}

export class StreamScene {
  readonly place: Place
  readonly once: LiveOnce<unknown>
  readonly warnings: string[] = []
  readonly key: string = randomUUID()
  calls = 0
  port = 0

  constructor(place: Place) {
    this.place = place
    this.once = createOnce({ store: place.connect(), onEvent: ({ code }) => this.warnings.push(code) })
  }

  static async open(
    way: WayToStream,
    work: (scene: StreamScene, ...given: Parameters<Work>) => Promise<unknown>,
    options: ScenarioOptions = {},
    place?: Place,
  ): Promise<StreamScene> {
    const scene = new StreamScene(place ?? (await inMemory()))
    const served = await way.serve(scene.once, { mode: 'run', ...options }, (...given) => work(scene, ...given))
    scene.port = served.port
    onTestFinished(() => served.close())
    return scene
  }

  /** A paid call. `answer` gets the number of the call. */
  model(
    op: LiveOp<unknown>,
    answer: (call: number) => unknown,
    options: object = {},
    name = 'model',
  ): Promise<unknown> {
    const call = async () => void (await answer(++this.calls))
    return op.effect(name, { request: {}, delivery: 'at-least-once', call, ...options })
  }

  charge(op: LiveOp<unknown>): Promise<void> {
    return op.transaction('charge', async ({ tx }) => void (await this.place.write(tx, 1)))
  }

  async post(signal?: AbortSignal): Promise<Reading> {
    const headers = { 'idempotency-key': this.key, 'x-tenant': 'acme' }
    const url = `http://127.0.0.1:${this.port}/answers`
    return new Reading(await fetch(url, { method: 'POST', headers, signal: signal ?? null }))
  }

  /** Sends the request until the operation is not in progress. `text` is undefined if the response is cut. */
  async answer(): Promise<{ readonly status: number | undefined; readonly text: string | undefined }> {
    let answer!: Awaited<ReturnType<StreamScene['answer']>>
    await eventually('the operation is not in progress', async () => {
      const reading = await this.post().catch(() => undefined)
      answer = { status: reading?.status, text: (await reading?.ended) === true ? reading?.text : undefined }
      return answer.text?.includes('OPERATION_IN_PROGRESS') !== true
    })
    return answer
  }

  /** The request gets an error, or a body that is cut. */
  async fails(): Promise<boolean> {
    const { status = 500, text } = await this.answer()
    return status >= 500 || text === undefined
  }
}
