/** Runs one work as each kind of guarded transaction, through the public API. */
import { randomUUID } from 'node:crypto'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { isOnceError, type LiveOnce, type LiveWorkContext } from '../../../src/index.ts'
import { memoryBroker } from '../../../tools/testing/index.ts'
import { eventually } from '../../support/eventually.ts'

export type Work<Tx> = (context: Pick<LiveWorkContext<Tx>, 'tx' | 'outbox' | 'signal'>) => unknown

/** Returns `done`, or a text with the code of the error. A consumer returns `duplicate` for a message that it knows. */
type Run = <Tx>(once: LiveOnce<Tx>, work: Work<Tx>, options?: { key?: string; timeoutMs?: number }) => Promise<string>

const succeeded = () => 'done'
const codeOf = (error: unknown) => (isOnceError(error) ? error.code : 'own error')

const operation: Run = (once, work, { key = randomUUID(), timeoutMs } = {}) =>
  once
    .transaction({ scope: 'kinds', key, payload: null }, async (context) => void (await work(context)), { timeoutMs })
    .then(succeeded, codeOf)

const step: Run = (once, work, { key = randomUUID(), timeoutMs } = {}) =>
  once
    .run({ scope: 'kinds', key, payload: null }, (op) =>
      op.transaction('step', async (context) => void (await work(context)), { timeoutMs }),
    )
    .then(succeeded, codeOf)

const route =
  (hasKey: boolean): Run =>
  (once, work, { key = randomUUID(), timeoutMs } = {}) => {
    const options = { scope: () => 'kinds', operation: 'POST /', required: false, timeoutMs, onError: () => {} }
    const post = idempotency(once, options, async (_request, context) => {
      await work(context)
      return new Response('done')
    })
    const headers: Record<string, string> = hasKey ? { 'idempotency-key': key } : {}
    return post(new Request('http://127.0.0.1/', { method: 'POST', headers })).then(
      (response) => response.text(),
      codeOf,
    )
  }

const message: Run = async (once, work, { key = randomUUID(), timeoutMs } = {}) => {
  const broker = memoryBroker()
  broker.queue('kinds', { topics: ['#'] })
  let end = ''
  const consumer = once.consumer({
    name: `kinds-${key}`,
    source: broker.source('kinds'),
    handle: work,
    handlerTimeoutMs: timeoutMs,
    // A message that is charged with a failure is quarantined at once.
    attemptsMax: 1,
    backoff: { minMs: 5, maxMs: 20 },
    onEvent(event) {
      if (event.event === 'applied') end = 'done'
      if (event.event === 'duplicate') end = 'duplicate'
      if (event.event === 'quarantined') end = JSON.stringify(event)
    },
  })
  await consumer.start()
  const content = { payload: '1', contentType: 'application/json', headers: {}, createdAtMs: Date.now() }
  broker
    .openPublisher({ publishTimeoutMs: 5_000 })
    .publish({ id: key, topic: 'a', orderingKey: null, ...content }, () => {})
  await eventually('the message has ended', () => end !== '')
  await consumer.stop()
  return end
}

/** `retries`: the kind runs its work again by itself. A route answers 503 instead. */
export const KINDS: readonly { name: string; run: Run; retries: boolean; hasRecord: boolean }[] = [
  { name: 'an operation', run: operation, retries: true, hasRecord: true },
  { name: 'a route', run: route(true), retries: false, hasRecord: true },
  { name: 'a route without a key', run: route(false), retries: false, hasRecord: false },
  { name: 'a message', run: message, retries: true, hasRecord: true },
  { name: 'a step', run: step, retries: true, hasRecord: true },
]
