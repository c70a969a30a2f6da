import { expect, test } from 'vitest'
import { canStartNode } from '../../support/rabbitmq.ts'
import { DEMO_MS, demo, promised } from './demo.ts'

test.skipIf(!canStartNode)(
  'R49: the demo holds with relay and consumer killed, on RabbitMQ',
  async () => {
    const result = await demo()
    expect(result).toMatchObject({ ...promised, broker: 'rabbitmq' })
    expect(result['published']).toBeGreaterThanOrEqual(2)
  },
  DEMO_MS,
)
