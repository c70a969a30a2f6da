import { describe, expect, test } from 'vitest'
import type { LiveConsumerOptions } from '../../../src/domain/inbox/options.ts'
import { checkedSettings } from '../../../src/domain/inbox/settings.ts'
import { OnceError } from '../../../src/shared/errors.ts'

const DAY_MS = 86_400_000
const good: LiveConsumerOptions<unknown> = {
  name: 'billing',
  source: { name: 'orders', subscribe: () => Promise.reject(new Error('not here')) },
  handle: () => {},
}
const settings = (options: object) => checkedSettings({ ...good, ...options })

describe('options of a consumer', () => {
  test.each<[string, object]>([
    ['name', { name: '' }],
    ['name', { name: 'a b' }],
    ['name', { name: 'x'.repeat(101) }],
    ['source', { source: {} }],
    ['handle', { handle: undefined }],
    ['handle', { handle: 'no' }],
    ['handle', { handleBatch: () => {} }],
    ['handlers', { handle: undefined, handlers: {} }],
    ['handlers', { handle: undefined, handlers: { a: 1 } }],
    ['handlers', { handle: undefined, handlers: null }],
    ['identify', { identify: 'id' }],
    ['typeOf', { typeOf: 1 }],
    ['contentOf', { contentOf: 1 }],
    ['orderBy', { orderBy: 'key' }],
    ['batchMax', { batchMax: 10 }],
    ['concurrency', { concurrency: 0 }],
    ['prefetch', { prefetch: 65_536 }],
    ['decode', { decode: 'xml' }],
    ['eager', { eager: 1 }],
    ['stopKeyOnWaiting', { orderBy: true, stopKeyOnWaiting: 'no' }],
    ['attemptsMax', { attemptsMax: 0 }],
    ['backoff', { backoff: 5 }],
    ['backoff', { backoff: { min: 5 } }],
    ['backoff.maxMs', { backoff: { minMs: 100, maxMs: 5 } }],
    ['isolation', { isolation: 'chaos' }],
    ['handlerTimeoutMs', { handlerTimeoutMs: 5 }],
    ['leaseMs', { leaseMs: 10 }],
    ['pollMs', { pollMs: 1 }],
    ['retentionMs', { retentionMs: -1 }],
    ['stopTimeoutMs', { stopTimeoutMs: -1 }],
    ['onEvent', { onEvent: 'log' }],
    ['prefech', { prefech: 5 }],
  ])('R39: an invalid %s is named in the error', (option, options) => {
    expect(() => settings(options)).toThrow(TypeError)
    expect(() => settings(options)).toThrow(option)
  })

  test('B81, R39: retention shorter than the horizon and all retries is refused', () => {
    const tooShort = () => settings({ retentionMs: 7 * DAY_MS })
    expect(tooShort).toThrow(OnceError)
    expect(tooShort).toThrow('HORIZON_TOO_SHORT')
    expect(() => settings({ retentionMs: DAY_MS, horizonMs: 3_600_000 })).not.toThrow()
    expect(() => settings({ retentionMs: 3_600_000, horizonMs: 3_600_000 })).toThrow('HORIZON_TOO_SHORT')
    const retries = { attemptsMax: 100, backoff: { minMs: 1, maxMs: DAY_MS } }
    expect(() => settings({ ...retries, retentionMs: 14 * DAY_MS })).toThrow('HORIZON_TOO_SHORT')
    expect(settings(retries).retentionMs).toBeGreaterThan(107 * DAY_MS)
  })

  test('R34: the defaults are those of the documentation', () => {
    expect(settings({})).toMatchObject({
      prefetch: 20,
      concurrency: 10,
      stopTimeoutMs: 30_000,
      decode: 'json',
      retentionMs: 14 * DAY_MS,
      attemptsMax: 10,
      backoff: { minMs: 1_000, maxMs: 300_000 },
      handlerTimeoutMs: 300_000,
      leaseMs: 30_000,
      pollMs: 1_000,
      orderBy: true,
      stopKeyOnWaiting: true,
      types: undefined,
    })
    const batch = settings({ handle: undefined, handleBatch: () => {} })
    expect([batch.batch?.max, batch.concurrency, batch.prefetch]).toEqual([250, 2, 1_000])
  })

  test('I8: a waiting message stops its key, unless an option says otherwise', () => {
    expect(settings({ orderBy: false }).stopKeyOnWaiting).toBe(false)
    expect(settings({ orderBy: () => 'k', stopKeyOnWaiting: false }).stopKeyOnWaiting).toBe(false)
  })

  test('R34: names of handlers are types, not members of Object', () => {
    const { handlerFor } = settings({ handle: undefined, handlers: { a: () => {} } })
    expect(handlerFor('a')).toBeTypeOf('function')
    expect(handlerFor('constructor')).toBeUndefined()
    expect(handlerFor('__proto__')).toBeUndefined()
  })
})
