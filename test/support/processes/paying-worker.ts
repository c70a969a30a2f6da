/**
 * A worker for ./start.ts. Its job `pay` has the effects `reserve` and `charge`, which post to these paths of a provider.
 *
 * Environment: DATABASE_URL (PostgreSQL or MongoDB), PROVIDER_URL.
 */
import { createOnce, type LiveOp } from '../../../src/index.ts'
import { answerCalls } from './calls.ts'
import { storeAt } from './store-at.ts'

export interface PayingWorker {
  migrate(): Promise<unknown>
  work(): Promise<unknown>
  start(key: string): Promise<unknown>
  /** Returns the outcome of the job. */
  run(key: string): Promise<unknown>
  unfinished(): Promise<number>
  /** The stack of an error of the package, which shows whose code this process runs. */
  stack(): Promise<unknown>
}

const { DATABASE_URL = '', PROVIDER_URL = '' } = process.env
const once = createOnce({ store: storeAt(DATABASE_URL), quiet: true })
const jobOf = (key: string) => ({ scope: 'shop', key, payload: { cents: 4200 } })

const post = (op: LiveOp<unknown>, name: string, request: object) =>
  op.effect(name, {
    request,
    delivery: 'keyed',
    timeoutMs: 60_000,
    async call(body, { idempotencyKey }) {
      const headers = { 'idempotency-key': idempotencyKey }
      return (await fetch(`${PROVIDER_URL}/${name}`, { method: 'POST', headers, body: JSON.stringify(body) })).text()
    },
  })

const pay = once.define('pay', {
  handler: async (op, amount: object) => [await post(op, 'reserve', amount), await post(op, 'charge', amount)],
})

answerCalls<PayingWorker>({
  migrate: () => once.migrate(),
  work: () => once.worker({ kinds: [pay], pollMs: 100 }).start(),
  start: (key) => pay.start(jobOf(key)),
  run: (key) => pay.run(jobOf(key)),
  unfinished: async () => (await once.admin.unfinished({ states: ['processing', 'unknown', 'parked'] })).length,
  stack: () => pay.start(jobOf('')).catch((error: Error) => error.stack),
})
