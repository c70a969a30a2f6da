import { expect, test } from 'vitest'
import { ConnectionMutex } from '../../../../../src/adapters/stores/postgres/guarded/connection-mutex.ts'

test.each([0, 1, 2, 3])(
  'idle() waits for chained callbacks whose statements take %i turns of the event loop',
  async (rounds) => {
    const turns = new ConnectionMutex()
    let sent = 0
    const statement = async () => {
      for (let round = 0; round < rounds; round++) await new Promise(setImmediate)
      sent += 1
    }
    const askedAt = turns.now()
    const idle = turns.idle().then(() => sent)
    for (let n = 0; n < 5; n++) {
      await turns.take({}, n === 0 ? askedAt : turns.now(), statement)
      await new Promise(setImmediate)
    }
    expect(await idle).toBe(5)
  },
)
