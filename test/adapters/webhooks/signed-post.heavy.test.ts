/** `signedPost` in a job, with a receiver that fails in each way. */
import { once as emitted } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import {
  custom,
  github,
  type SignedPostOptions,
  signedPost,
  standardWebhooks,
  type WebhookProvider,
} from '../../../src/adapters/webhooks/index.ts'
import { createOnce, type KindLimit, type LiveOnce } from '../../../src/index.ts'
import { memory, passTime } from '../../../tools/testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { type OrdersDatabase, openOrdersDatabase } from '../../support/scenes/orders-database.ts'
import { advance } from '../../support/tables.ts'

const secrets = `whsec_${btoa('the secret of this test')}`
const standard = standardWebhooks({ secrets })
const JOB = { scope: 'notices', key: 'sick' }

type Answer = (response: ServerResponse) => unknown
const accept: Answer = (response) => response.end('not JSON')

/** Only the path `/sick` gets `answer`. */
async function open(
  answer: Answer,
  signer: WebhookProvider = standard,
  options?: SignedPostOptions,
  db?: OrdersDatabase,
  limit: KindLimit = { concurrency: 5 },
) {
  const receiver = { answer, ids: [] as unknown[], paths: new Set<string>() }
  const server = createServer((request, response) => {
    const { url = '', headers } = request
    void buffer(request).then(async (body) => {
      const reading = await signer.read({ url, headers: headers as Record<string, string>, body })
      receiver.ids.push(reading.kind === 'events' ? reading.events[0]?.id : undefined)
      receiver.paths.add(url)
      return url === '/sick' ? receiver.answer(response) : accept(response)
    })
  })
  await emitted(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const warnings: string[] = []
  const onEvent = ({ message }: { message: string }) => warnings.push(message)
  const errors: unknown[] = []
  const callbacks = { onEvent, onError: (error: unknown) => errors.push(error) }
  const once = (db ? db.once({}, {}, callbacks) : createOnce({ store: memory(), ...callbacks })) as LiveOnce<unknown>
  const notice = once.define('notice', {
    limit,
    backoff: { minMs: 3_600_000, maxMs: 3_600_000 },
    handler: (op) =>
      op.effect('post', { ...signedPost(signer, `${url}/${op.key}`, { order: 7 }, options), patienceMs: 0 }),
  })
  onTestFinished(async () => {
    await once.close()
    server.close().closeAllConnections()
  })
  await once.worker({ kinds: [notice] }).start()
  const start = (key: string) => notice.start({ ...JOB, key, payload: null })
  const reaches = (state: string, key = JOB.key, stepMs = 3_600_000) =>
    eventually(`the job is ${state}`, async () => {
      if (stepMs > 0) await passTime(once, stepMs)
      return (await once.admin.show({ ...JOB, key }))?.state === state
    })
  const jobs = () => once.admin.unfinished({ states: ['processing'] })
  const fails = () => eventually('the post has failed', async () => (await jobs()).some(({ failures }) => failures > 0))
  await start(JOB.key)
  return { once, fails, receiver, warnings, errors, start, reaches }
}

test.for([301, 302, 303, 307, 308, 400, 401, 402, 404, 409, 410, 422, 429, 500, 503])(
  'after a %i the event is posted again, with its id and to its URL',
  async (status) => {
    const { receiver, reaches } = await open((response) => {
      receiver.answer = accept
      response.writeHead(status, { location: '/moved', 'idempotent-replayed': 'true' }).end()
    })
    await reaches('succeeded')
    expect(receiver.ids).toEqual([expect.any(String), receiver.ids[0]])
    expect([...receiver.paths]).toEqual(['/sick'])
  },
)

test.for<[string, Answer]>([
  ['HTTP 402', (response) => response.writeHead(402).end()],
  ['UND_ERR_SOCKET', (response) => response.destroy()],
])('a lasting %s parks the job with a warning but no onError, and a redrive keeps the id', async ([cause, answer]) => {
  const db = await openOrdersDatabase()
  onTestFinished(() => db.close())
  const { once, receiver, warnings, errors, fails, reaches } = await open(answer, standard, {}, db)
  await fails()
  await advance(db.admin, 13 * 3_600_000)
  await reaches('parked')
  expect(warnings.join()).toContain(cause)
  expect(errors).toEqual([])
  receiver.answer = accept
  await once.admin.redrive(JOB, { actor: 'ann', reason: 'mended' })
  await reaches('succeeded')
  expect(new Set(receiver.ids).size).toBe(1)
})

test("one receiver's Retry-After does not hold back another event, which has its own id", async () => {
  const { receiver, start, fails, reaches } = await open((response) =>
    response.writeHead(503, { 'retry-after': '300' }).end(),
  )
  await fails()
  await start('healthy')
  await reaches('succeeded', 'healthy', 0)
  expect(new Set(receiver.ids).size).toBe(2)
})

test('with perScope it holds back its own scope, for five minutes at most', async () => {
  const answer: Answer = (response) => response.writeHead(503, { 'retry-after': '86400' }).end()
  const { once, fails, receiver } = await open(answer, standard, {}, undefined, { perScope: 2 })
  await fails()
  const { held } = await once.admin.standstills()
  expect(held).toMatchObject([{ cause: 'retry-after', scope: '["notices"]', call: 'post: HTTP 503' }])
  await passTime(once, 3_600_000)
  await eventually('the second post', () => receiver.ids.length === 2)
})

test('a 401 blames its receiver, until five receivers fail without a success between', async () => {
  const warnings: string[] = []
  const passed: string[] = []
  const once = createOnce({
    store: memory(),
    onEvent: ({ message }) => warnings.push(message),
    onError: (_error, { code }) => passed.push(code),
  })
  onTestFinished(() => once.close())
  const post = async (status: number) => {
    const server = createServer((_request, response) => response.writeHead(status).end())
    await emitted(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => server.close().closeAllConnections())
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const options = { ...signedPost(standard, url, {}), patienceMs: 0 }
    await once.run({ ...JOB, key: url, payload: null }, (op) => op.effect('post', options)).catch(() => {})
  }
  for (const status of [401, 401, 401, 401, 204, 401, 401, 401, 401]) await post(status)
  expect(warnings).toEqual([expect.stringContaining("The receiver's owner has to mend that")])
  expect(passed).toEqual([])
  await post(401)
  expect(passed).toEqual(['provider-failed'])
  expect(warnings.at(-1)).toContain('check your network and your signer')
})

test('a 200 counts although its body never ends', async () => {
  const { receiver, reaches } = await open((response) => response.write('O'))
  await reaches('succeeded', JOB.key, 0)
  expect(receiver.ids).toHaveLength(1)
})

const signature = { header: 'x-signature', signed: '{webhook-id}.{body}' }
test.for([
  standard,
  github({ secrets }),
  custom({ name: 'own', secrets, signature, id: ({ headers }) => headers['webhook-id'] }),
])('the signer $name sends the option id', async (signer) => {
  const { receiver, reaches } = await open(accept, signer, { id: 'evt_7' })
  await reaches('succeeded', JOB.key, 0)
  expect(receiver.ids).toEqual(['evt_7'])
})

test('wrong arguments are refused, and the URL is not quoted', () => {
  for (const url of ['data:,hidden', 'hidden', 'http://user:hidden@127.0.0.1/']) {
    expect(() => signedPost(standard, url, {})).toThrow(/^signedPost: url(?!.*hidden)/)
  }
  expect(() => signedPost(secrets as never, 'http://127.0.0.1/', {})).toThrow(/needs a signer/)
  expect(() => signedPost(standard, 'http://127.0.0.1/', {}, { at: new Date() } as never)).toThrow(/"at"/)
})
