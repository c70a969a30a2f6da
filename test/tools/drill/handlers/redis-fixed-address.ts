/** A job that knows nothing of the drill's Redis: it logs in at a fixed address, and keeps its lock as the marker. */
import { Redis } from 'ioredis'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'
import { type FakeProvider, fakeProvider } from '../../../../tools/testing/index.ts'

const file: DrillFile<FakeProvider> = {
  provider: () => fakeProvider(),
  start({ providerUrl }) {
    const redis = new Redis(`redis://app:secret@127.0.0.1:${Number(process.env['FIXED_PORT'])}/2`)
    return async () => {
      if ((await redis.set('payment', 'taken', 'EX', 300, 'NX')) === null) return
      await fetch(`${providerUrl}/v1/charges`, { method: 'POST', body: '{"amount":1,"currency":"eur"}' }).catch(
        async (error: unknown) => {
          await redis.del('payment')
          throw error
        },
      )
    }
  },
  effects: ({ provider }) => provider.count(),
  settleMs: 300,
}

export default file
