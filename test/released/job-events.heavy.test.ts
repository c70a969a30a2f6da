/** During a deploy, a page and the status URL that it follows may belong to different releases. */
import { createServer } from 'node:http'
import { expect, onTestFinished, test } from 'vitest'
import type * as onNode from '../../src/adapters/frameworks/node/index.ts'
import * as client from '../../src/client/index.ts'
import { createOnce } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import { serve, serveAnswers } from '../http/stream/answer-servers.ts'
import { down } from '../http/stream/stream-scene.ts'
import { eventually } from '../support/eventually.ts'
import { Latch } from '../support/http/latch.ts'
import { codeOf, PREVIOUS } from '../support/released-code.ts'

const old = await codeOf<typeof client & typeof onNode & { memory: typeof memory }>(PREVIOUS, [
  'client',
  'node',
  'testing',
])

/** `cut` breaks the connection, and the client stays away until `back` resolves. */
function follow({ createOperation }: Pick<typeof client, 'createOperation'>, origin: string) {
  let connection = new AbortController()
  let away: Promise<unknown> | undefined
  const shown: string[] = []
  const result = createOperation({
    url: `${origin}/answers`,
    backoff: { baseMs: 1 },
    async fetch(to, init) {
      await away
      return fetch(to, { ...init, signal: (connection = new AbortController()).signal })
    },
    onOutput: (values) => void shown.push(values.join(' ')),
  })()
  return { shown, result, cut: (back?: Promise<unknown>) => ((away = back), connection.abort()) }
}

test('the last release sends everything again, and the client shows neither a value twice nor one that was taken back', async () => {
  const once = old.createOnce({ store: old.memory(), quiet: true })
  onTestFinished(async () => void (await once.stop({ stopTimeoutMs: 0 })))
  const [broken, finished] = [new Latch(), new Latch()]
  let calls = 0
  const kind = once.define('answer', {
    async handler(op, _payload: null) {
      op.emit('started')
      const call = async () => {
        op.emit(`call-${++calls}`)
        if (calls === 1) await broken.wait().then(() => Promise.reject(down()))
      }
      await op.effect('model', { request: {}, delivery: 'at-least-once', call })
      void finished.wait()
    },
  })
  const scope = () => 'ann'
  const route = { scope, statusPath: '/jobs', operation: 'POST /answers' }
  const post = old.idempotency(once, route, async (_request, response, { accept }) => {
    const job = await accept(kind, null)
    response.writeHead(202, { location: job.location }).end(JSON.stringify(job))
  })
  const status = old.operationStatus(once, { scope })
  const origin = await serve(
    createServer((request, response) => (request.method === 'POST' ? post : status)(request, response)),
  )
  await once.work()

  const { shown, result, cut } = follow(client, origin)
  await eventually('the first call has emitted', () => shown.includes('started call-1'))
  cut(finished.reached)
  broken.open()
  expect([(await result).state, shown.at(-1)]).toEqual(['completed', 'started call-2'])
})

test('the client of the last release outlasts a failure, whose stream stays open so that it does not spin', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  onTestFinished(async () => void (await once.stop({ stopTimeoutMs: 0 })))
  const slow = new Latch()
  let isDown = false
  let failures = 0
  const origin = await serveAnswers('node', once, {
    handler: async (op) => (op.emit('one'), await slow.wait(), op.emit('two'), 'whole'),
    onAsked() {
      if (!isDown) return
      // This timer is set before the stream's own, and is shorter, so it fires first on any machine.
      if (failures++ === 0) setTimeout(() => ((isDown = false), slow.open()), 500)
      throw down()
    },
  })
  await once.work()

  const { shown, result, cut } = follow(old, origin)
  await eventually('the job has emitted', () => shown.includes('one'))
  isDown = true
  cut()
  expect([(await result).state, shown, failures]).toEqual(['completed', ['one', 'one two'], 1])
})
