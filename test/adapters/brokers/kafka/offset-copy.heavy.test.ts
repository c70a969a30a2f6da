import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { OffsetCopy } from '../../../../src/adapters/brokers/kafka/offset-copy.ts'
import { logPositions } from '../../../../src/domain/inbox/log-positions.ts'
import { engineOf } from '../../../../src/domain/operation/engine.ts'
import { createOnce } from '../../../../src/index.ts'
import { onMongo, onPostgres } from '../../../support/books/places.ts'
import { eventually } from '../../../support/eventually.ts'
import { sharedMongo } from '../../../support/mongodb.ts'

const STORES = [
  { name: 'PostgreSQL', open: () => onPostgres(), isMissing: false },
  { name: 'MongoDB', open: () => onMongo(sharedMongo), isMissing: sharedMongo === undefined },
]

describe.for(STORES)('the offset copy on $name', ({ open, isMissing }) => {
  test.skipIf(isMissing)(
    'gets the partitions of two running consumers after a minute, for their group only',
    async () => {
      const empty = await open()
      const once = createOnce({ store: (await empty()).connect(), quiet: true })
      onTestFinished(() => once.close())
      const refusals: unknown[] = []
      const positions = logPositions(engineOf('test', once), (error) => refusals.push(error))
      vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
      onTestFinished(() => void vi.useRealTimers())
      const consumer = (group: string) => new OffsetCopy(group, positions)
      const copied = async (group: string) => (await consumer(group).read(['shop.orders'])).get('shop.orders')

      consumer('billing').note({ topic: 'shop.orders', partition: 0 }, 7)
      consumer('billing').note({ topic: 'shop.orders', partition: 1 }, 2 ** 40)
      expect(await copied('billing')).toBeUndefined()
      vi.advanceTimersByTime(60_000)
      await eventually('both have written', async () => Object.keys((await copied('billing')) ?? {}).length === 2)
      expect([await copied('billing'), await copied('mails'), refusals]).toEqual([{ 0: 7, 1: 2 ** 40 }, undefined, []])
    },
  )
})
