/** Prints what a process with a small heap has made of much output, or of many large results. Arguments: the scene, and a database. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import pg from 'pg'
import { idempotency, operationStatus } from '../../../src/adapters/frameworks/fetch/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'

const [, , scene = '', connectionString, ...given] = process.argv
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool), quiet: true })
const scope = () => 'ann'
const post = (key: string) => new Request('http://127.0.0.1/', { method: 'POST', headers: { 'idempotency-key': key } })

/** Accepts so many answers of so many tokens, and returns their status URLs. */
async function answers(count: number, tokens: number): Promise<string[]> {
  const kind = once.define('answer', {
    concurrency: 1,
    handler: (op, _payload: null) =>
      op.effect('model', {
        request: null,
        delivery: 'at-least-once',
        timeoutMs: 120_000,
        async call() {
          for (let token = 1; token <= tokens; token++) {
            op.emit(' word')
            if (token % 10_000 === 0) await nextTurn()
          }
        },
      }),
  })
  const route = idempotency(once, { scope, operation: 'ask', statusPath: '/jobs' }, async (_request, { accept }) =>
    Response.json(await accept(kind, null), { status: 202 }),
  )
  const places: string[] = []
  for (let at = 0; at < count; at++)
    places.push(((await (await route(post(`question-${at}`))).json()) as { location: string }).location)
  const worker = await once.work()
  await worker.drain({ timeoutMs: 1_000_000 })
  return places
}

/** As an EventSource does. Returns the number of its values. */
async function follow(status: (request: Request) => Promise<Response>, place: string): Promise<number> {
  let [values, lastId] = [0, '']
  while (lastId !== 'end') {
    const headers = { accept: 'text/event-stream', 'last-event-id': lastId }
    const { body } = await status(new Request(`http://127.0.0.1${place}`, { headers }))
    for await (const chunk of body ?? []) {
      const text = Buffer.from(chunk as Uint8Array).toString('latin1')
      for (let at = text.indexOf('event: output'); at !== -1; at = text.indexOf('event: output', at + 1)) values++
      lastId = /^id: (\w+)/.exec(text.slice(text.lastIndexOf('id: ')))?.[1] ?? lastId
      await nextTurn()
    }
  }
  return values
}

/** Its first attempt fails after the last page, so the second one replays them all. */
async function importPages(count: number): Promise<unknown> {
  let calls = 0
  const kind = once.define('import', {
    backoff: { minMs: 1, maxMs: 1 },
    async handler(op, _payload: null) {
      let length = 0
      for (let page = 0; page < count; page++) {
        const call = () => ({ text: Buffer.alloc(1_000_000, 97 + (calls++ % 26)).toString() })
        length += (await op.effect(`page-${page}`, { request: page, delivery: 'at-least-once', call })).text.length
      }
      if (op.attempt === 1) throw new Error('a bug')
      return length
    },
  })
  const job = { scope: 'ann', key: 'import-7f3a', payload: null }
  await kind.start(job)
  await once.work()
  const [end] = await Array.fromAsync(kind.follow(job))
  return { end, calls }
}

/** How many times its size an open stream of tokens holds, if its caller reads nothing. */
async function openStream(tokens: number): Promise<number> {
  const used = () => (gc?.(), gc?.(), process.memoryUsage().heapUsed + process.memoryUsage().arrayBuffers)
  const held = Promise.withResolvers<number>()
  const route = idempotency(once, { scope, operation: 'stream', mode: 'run' }, (_request, { op }) => {
    const start = async (body: ReadableStreamDefaultController<Uint8Array>) => {
      const before = used()
      await op.memo('tokens', async () => {
        for (let token = 1; token <= tokens; token++) {
          body.enqueue(Buffer.from(' token'))
          if (token % 500 === 0) await nextTurn()
        }
      })
      await op.memo('measure', () => held.resolve((used() - before) / (' token'.length * tokens)))
      body.close()
    }
    return new Response(new ReadableStream({ start }))
  })
  const response = await route(post('stream-7f3a'))
  const share = await held.promise
  return (await response.text()).length === ' token'.length * tokens ? share : Number.NaN
}

const SCENES: Readonly<Record<string, () => Promise<unknown>>> = {
  answers: () => answers(Number(given[0]), Number(given[1])),
  follow() {
    const status = operationStatus(once, { scope })
    return Promise.all(given.map((place) => follow(status, place)))
  },
  import: () => importPages(Number(given[0])),
  stream: () => openStream(Number(given[0])),
}

console.log(JSON.stringify(await SCENES[scene]?.()))
await once.close()
await pool.end()
