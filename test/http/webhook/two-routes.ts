/** Services on one store, each with a Stripe route that has no scope. */

import type { TestContext } from 'vitest'
import { webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { stripe } from '../../../src/adapters/webhooks/index.ts'
import type { WebhookSecrets } from '../../../src/adapters/webhooks/secrets.ts'
import type { LiveAdmin } from '../../../src/admin/admin-type.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import type { WebhookOptions } from '../../../src/http/webhook/options.ts'
import { createOnce } from '../../../src/index.ts'

export const ACT = { actor: 'ann', reason: 'checked' }
export const CARD = '4242424242424242'

export interface ServiceOptions extends Omit<WebhookOptions, 'from'> {
  readonly secrets?: WebhookSecrets
  /** Gives the service keys of its own for encryption and fingerprints. */
  readonly hasKeys?: boolean
}

interface Service {
  readonly post: (id: string, more?: object) => Promise<number>
  readonly worker: () => Promise<unknown>
  /** Runs a worker until nothing is due. */
  readonly work: () => Promise<void>
}

interface Services {
  readonly admin: LiveAdmin
  readonly ran: readonly string[]
  readonly warned: readonly string[]
  /** The names of the services whose handler throws. */
  readonly broken: Set<string>
  readonly service: (name: string, options?: ServiceOptions) => Service
  readonly reasons: () => Promise<(string | null)[]>
  readonly onAll: (act: 'redrive' | 'cancel') => Promise<void>
}

export function servicesOn(store: Store<unknown>, { onTestFinished }: TestContext): Services {
  const ran: string[] = []
  const warned: string[] = []
  const broken = new Set<string>()
  const { admin } = createOnce({ store, quiet: true })

  /** Its posts are signed with `whsec_NAME`. */
  function service(name: string, options: ServiceOptions = {}) {
    const { secrets = `whsec_${name}`, hasKeys = false, ...rest } = options
    const keys = hasKeys ? { current: name, keys: { [name]: Buffer.alloc(32, name) } } : undefined
    const once = createOnce({ store, encryption: keys, secrets: keys, onEvent: (one) => warned.push(one.code) })
    onTestFinished(() => once.stop())
    const route = webhook(once, { from: stripe({ secrets }), writes: 'none', ...rest }, ({ id }) => {
      if (broken.has(name)) throw new Error('broken')
      ran.push(`${name} ${id}`)
    })
    const worker = async () => {
      const made = once.worker({ kinds: [route.parked], pollMs: 50 })
      await made.start()
      return made
    }
    return {
      worker,
      async post(id: string, more: object = {}) {
        const event = { id, type: 'paid', card: CARD, ...more }
        const signed = stripe({ secrets: `whsec_${name}` }).sign(event, { headers: { 'x-tenant': 'acme' } })
        return (await route(new Request('http://127.0.0.1/acme', signed))).status
      },
      async work() {
        const running = await worker()
        await running.drain()
        await running.stop()
      },
    }
  }

  const reasons = async () => (await admin.unfinished()).map(({ reason }) => reason)
  async function onAll(act: 'redrive' | 'cancel'): Promise<void> {
    for (const { id } of await admin.unfinished()) {
      await admin[act]({ id }, ACT)
    }
  }
  return { admin, ran, warned, broken, service, reasons, onAll }
}
