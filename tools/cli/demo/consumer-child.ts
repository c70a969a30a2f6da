/**
 * A consumer in a process of its own that is killed in the worst moment: its transaction is committed, the message is
 * not acknowledged.
 *
 * @module
 */

import type { Source } from '../../../src/contracts/broker/contract.ts'
import { dieNow, report } from './child.ts'
import { projectingConsumer } from './projection.ts'
import { openServices, type ServiceSettings } from './services.ts'

const settings = JSON.parse(process.argv[2] ?? '{}') as ServiceSettings
const services = await openServices(settings)
const consumer = projectingConsumer({ ...services, source: dyingBeforeAck(services.source) }, settings.schema, (told) =>
  report({ kind: 'consumed', ...told }),
)
await consumer.start()
report({ kind: 'ready' })

/** The process dies instead of acknowledging. */
function dyingBeforeAck(source: Source): Source {
  return {
    name: source.name,
    async subscribe(options, signal) {
      const subscription = await source.subscribe(options, signal)
      return {
        get state() {
          return subscription.state
        },
        ack() {
          dieNow()
          return 0
        },
        release: (deliveries) => subscription.release(deliveries),
        pause: () => subscription.pause(),
        resume: () => subscription.resume(),
        stop: () => subscription.stop(),
        close: () => subscription.close(),
      }
    },
  }
}
