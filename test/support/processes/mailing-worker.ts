/**
 * A worker for ./start.ts. Its job `mail` posts to /first, /second and /third of a provider, with a transaction before the third.
 *
 * Environment: DATABASE_URL (PostgreSQL or MongoDB), PROVIDER_URL.
 */
import { createOnce, type LiveOp } from '../../../src/index.ts'
import { answerCalls } from './calls.ts'
import { storeAt } from './store-at.ts'

export type Place = 'before the next intent' | 'in the next transaction' | 'before the outcome'

export interface MailingWorker {
  migrate(): Promise<unknown>
  /** The process kills itself when a handler comes to that place. */
  work(diesAt?: Place): Promise<unknown>
  start(key: string, isMoney: boolean): Promise<unknown>
  /** Waits for the outcome of the job. */
  run(key: string, isMoney: boolean): Promise<unknown>
}

const { DATABASE_URL = '', PROVIDER_URL = '' } = process.env
const once = createOnce({ store: storeAt(DATABASE_URL), quiet: true })
let fatal: Place | undefined

const pass = (place: Place) => place === fatal && process.kill(process.pid, 'SIGKILL')

const post = (op: LiveOp<unknown>, name: string, isMoney: boolean) =>
  op.effect(name, {
    request: null,
    delivery: 'keyed',
    timeoutMs: 60_000,
    ...(isMoney && { facts: { direction: 'in', amount: 100, currency: 'EUR' } }),
    async call(_, { idempotencyKey }) {
      const headers = { 'idempotency-key': idempotencyKey }
      return (await fetch(`${PROVIDER_URL}/${name}`, { method: 'POST', headers })).text()
    },
  })

const mail = once.define('mail', {
  async handler(op, isMoney: boolean) {
    const results = [await post(op, 'first', isMoney)]
    pass('before the next intent')
    results.push(await post(op, 'second', isMoney))
    await op.transaction('book', () => pass('in the next transaction'))
    results.push(await post(op, 'third', isMoney))
    pass('before the outcome')
    return results
  },
})

answerCalls<MailingWorker>({
  migrate: () => once.migrate(),
  work(diesAt) {
    fatal = diesAt
    return once.worker({ kinds: [mail], pollMs: 100 }).start()
  },
  start: (key, payload) => mail.start({ scope: 'shop', key, payload }),
  run: (key, payload) => mail.run({ scope: 'shop', key, payload }),
})
