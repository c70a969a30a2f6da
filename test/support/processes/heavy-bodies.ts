/** Gives large bodies to one entry point, and prints what became of them. Its test limits the heap. */
import { createHmac } from 'node:crypto'
import { brotliCompressSync, constants, gzipSync } from 'node:zlib'
import { webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { github } from '../../../src/adapters/webhooks/index.ts'
import { createOnce, type InboxMessage, type LiveInboxOptions } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

const MB = 1_000_000
const KEY = Buffer.alloc(32, 7)
const once = createOnce({ store: memory(), quiet: true, secrets: { current: 'a', keys: { a: KEY } } })

/** A JSON list of about this size, made outside the heap. */
function listOf(item: string | ((at: number) => string), bytes: number): Buffer {
  const list = Buffer.alloc(bytes + 2_000, '[')
  let end = 1
  for (let at = 0; end < bytes; at += 1) end += list.write(`${typeof item === 'string' ? item : item(at)},`, end)
  return list.fill(']', end - 1).subarray(0, end)
}

const around = (head: string, data: Buffer) => Buffer.concat([Buffer.from(head), data, Buffer.from('}')])
const EVENT = 'application/cloudevents+json'
const eventOf = (id: string, data: Buffer, member = 'data') =>
  around(`{"specversion":"1.0","id":"${id}","source":"/shop","type":"paid","${member}":`, data)
const gzipped = (body: Buffer) => ({ body: gzipSync(body, { level: 1 }), contentEncoding: 'gzip' })
const times = <Made>(count: number, make: (id: string) => Made) =>
  Array.from({ length: count }, (_, at) => make(`m-${at}`))
const turn = () => new Promise((resolve) => setImmediate(resolve))
const handle = async ({ message }: { readonly message: { readonly body: unknown } }) =>
  void (message.body && (await turn()))
const handleBatch = async ({ messages }: { readonly messages: readonly { readonly body: unknown }[] }) =>
  void (messages.map(({ body }) => body) && (await turn()))

async function receive(messages: readonly InboxMessage[], options: Partial<LiveInboxOptions<unknown>> = {}) {
  const inbox = once.inbox({
    name: crypto.randomUUID(),
    ...(options.handleBatch === undefined && { handle }),
    ...options,
  })
  return [...new Set((await inbox.receiveAll(messages)).map(({ outcome }) => outcome))].join()
}

async function inTurn(cases: Readonly<Record<string, () => Promise<unknown>>>) {
  const results: Record<string, unknown> = {}
  for (const [name, run] of Object.entries(cases)) results[name] = await run()
  return results
}

/** Each is just light enough to be parsed. */
const heavy = () => listOf('{}', 2 * MB)

const SCENES: Readonly<Record<string, () => Promise<unknown>>> = {
  async 'too heavy'() {
    const bomb = listOf('{}', 15 * MB)
    const one = (message: InboxMessage, options = {}) => receive([{ id: 'm', ...message }], options)
    const outcomes = await inTurn({
      gzip: () => one(gzipped(bomb)),
      brotli: () =>
        one({
          body: brotliCompressSync(bomb, { params: { [constants.BROTLI_PARAM_QUALITY]: 1 } }),
          contentEncoding: 'br',
        }),
      plain: () => one({ body: bomb }),
      utf16: () =>
        one({ body: Buffer.from(bomb.toString(), 'utf16le'), contentType: 'application/json; charset=utf-16le' }),
      names: () => one({ body: listOf((at) => `{"${at.toString(36)}_":0}`, 15 * MB) }),
      integers: () => one({ body: listOf('12345678901234567', 15 * MB) }),
      text: () => one({ body: Buffer.alloc(300 * MB, 'a') }, { decode: 'text' }),
      decode: () => one(gzipped(bomb), { decode: (bytes: Buffer) => JSON.parse(bytes.toString()) }),
      ignoreMembers: () => one(gzipped(bomb), { ignoreMembers: ['sentAt'] }),
      event: () => one({ ...gzipped(eventOf('m', bomb)), contentType: EVENT }),
      type: () => one({ body: eventOf('m', Buffer.from(`"${'a'.repeat(15 * MB)}"`), 'type'), contentType: EVENT }),
      massTransit: () => one(gzipped(around('{"messageType":["urn:message:Paid"],"message":', bomb)), { unwrap: true }),
    })
    const { inbox } = await once.admin.quarantined()
    return { outcomes, reasons: inbox.map(({ reason }) => reason) }
  },
  async large() {
    const line = (at: number) =>
      JSON.stringify({ sku: `SKU-${at}`, name: 'Shirt, blue', count: 2, cents: 4_200, currency: 'EUR' })
    return await inTurn({
      lines: () => receive([{ id: 'm', ...gzipped(listOf(line, 10 * MB)) }]),
      file: () => receive([{ id: 'm', body: `"${'a'.repeat(16 * MB)}"` }]),
      bytes: () => receive([{ id: 'm', body: listOf('{}', 15 * MB) }], { decode: 'bytes' }),
      escapes: () => receive([{ body: eventOf('m', Buffer.from(`"${'\\n'.repeat(7 * MB)}"`)), contentType: EVENT }]),
    })
  },
  async many() {
    const [body, small] = [gzipped(heavy()), gzipped(listOf('{}', 15_000))]
    const plain = times(8, (id) => ({ id, ...body }))
    return await inTurn({
      handle: () => receive(plain),
      handleBatch: () => receive(plain, { handleBatch }),
      calls: async () => [...new Set(await Promise.all(plain.map((message) => receive([message]))))].join(),
      typeOf: () => receive(plain, { typeOf: (message) => typeof message.body }),
      events: () => receive(times(8, (id) => ({ ...gzipped(eventOf(id, heavy())), contentType: EVENT }))),
      small: () => receive(times(1_000, (id) => ({ id, ...small }))),
    })
  },
  async queue() {
    const broker = memoryBroker()
    const queue = broker.queue('billing', { topics: ['paid'] })
    const publisher = broker.openPublisher({ publishTimeoutMs: 60_000 })
    for (const id of times(8, String)) {
      const message = { id, topic: 'paid', orderingKey: null, contentType: EVENT, headers: {}, createdAtMs: Date.now() }
      await new Promise((sent) => publisher.publish({ ...message, payload: eventOf(id, heavy()) }, sent))
    }
    let applied = 0
    const consumer = once.consumer({
      name: 'billing',
      source: broker.source('billing'),
      backoff: { minMs: 1, maxMs: 1 },
      async handle({ message }) {
        await handle({ message })
        // The second attempts come from the waiting rows.
        if (message.attempt === 1) throw new Error('not yet')
        applied += 1
      },
    })
    await consumer.start()
    await consumer.drain()
    await consumer.stop()
    return { applied, left: queue.length }
  },
  async webhook() {
    const [secret, url] = ['a secret that is long enough for this', 'http://127.0.0.1/hooks']
    const post = async (route: (request: Request) => Promise<Response>, body: Buffer, own: object) => {
      const signature = `sha256=${createHmac('sha256', secret).update(body).digest('hex')}`
      const headers = {
        'x-hub-signature-256': signature,
        'x-github-delivery': crypto.randomUUID(),
        'x-github-event': 'push',
        ...own,
      }
      return (await route(new Request(url, { method: 'POST', headers, body: Uint8Array.from(body) }))).status
    }
    const ofGitHub = webhook(once, { from: github({ secrets: secret }), writes: 'none' }, () => {})
    const json = { 'content-type': 'application/json' }
    const form = { 'content-type': 'application/x-www-form-urlencoded' }
    return await inTurn({
      objects: () => post(ofGitHub, listOf('{}', 15 * MB), json),
      fields: () => post(ofGitHub, Buffer.alloc(20 * MB, 'a&'), form),
      file: () => post(ofGitHub, Buffer.from(`{"file":"${'a'.repeat(20 * MB)}"}`), json),
    })
  },
}

console.log(JSON.stringify(await SCENES[process.argv[2] ?? '']?.()))
await once.close()
