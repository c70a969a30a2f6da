/**
 * A relay in a process of its own that is killed in the worst moment: the broker has confirmed, nothing is marked.
 *
 * @module
 */

import { dieNow, report } from './child.ts'
import { watchingConfirms } from './confirms.ts'
import { LEASE_MS, openServices, type ServiceSettings } from './services.ts'

const services = await openServices(JSON.parse(process.argv[2] ?? '{}') as ServiceSettings)
const broker = watchingConfirms(services.broker, (messageId) => {
  report({ kind: 'confirmed', messageId })
  dieNow()
})
const relay = services.once.relay({ broker, leaseMs: LEASE_MS })
await relay.start()
report({ kind: 'ready' })
