import { expect, test } from 'vitest'
import { Lazy } from '../../src/shared/lazy.ts'

test('calls that come while code is loaded go on in their order, and it is loaded once', async () => {
  let loaded = (_code: string): void => {}
  let loads = 0
  const code = new Lazy(() => {
    loads += 1
    return new Promise<string>((resolve) => {
      loaded = resolve
    })
  })
  const order: string[] = []
  const calls = ['start', 'stop'].map(async (name) => {
    await code.get()
    order.push(name)
  })
  expect(code.value).toBeUndefined()
  loaded('code')
  await Promise.all(calls)
  expect(order).toEqual(['start', 'stop'])
  expect(code.value).toBe('code')
  expect(loads).toBe(1)
})

test('code that cannot be loaded is reported with its cause, and the next use tries again', async () => {
  const missing = new Error('ENOENT')
  let tries = 0
  const code = new Lazy(async () => {
    tries += 1
    if (tries === 1) throw missing
    return 'code'
  })
  await expect(code.get()).rejects.toMatchObject({
    message: expect.stringContaining('cannot be loaded'),
    cause: missing,
  })
  expect(await code.get()).toBe('code')
})
