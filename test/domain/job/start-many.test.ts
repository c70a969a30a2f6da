import { describe, expect, test } from 'vitest'
import { CHARS_MAX, JOBS_MAX, REPLACING_MAX } from '../../../src/domain/job/start/start-many.ts'
import { OnceError } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { FAILED, fresh, shopOn } from '../transaction/joined-claims.ts'
import { keys, startManyClaims } from './start-many-claims.ts'

describe('in memory', () => startManyClaims(memory))

test.for([
  ['small jobs', 1, 'refuse', JOBS_MAX],
  ['large jobs', CHARS_MAX / 4, 'refuse', 4],
  ['replacing jobs', 1, 'replace', REPLACING_MAX],
] as const)('%s are read no further ahead of the store than their bound', async ([, chars, whenExists, bound]) => {
  const store = memory()
  const enqueue = store.jobs.enqueue.bind(store.jobs)
  let [ahead, most] = [0, 0]
  store.jobs.enqueue = async (...given) => {
    await new Promise((resolve) => setImmediate(resolve))
    ahead -= 1
    return await enqueue(...given)
  }
  const { pay, job } = shopOn(store)
  function* jobs() {
    for (const key of keys(bound + 3)) {
      most = Math.max(most, ++ahead)
      yield job(key, 'x'.repeat(chars))
    }
  }
  expect((await pay.startMany(jobs(), { whenExists })).started).toBe(bound + 3)
  expect(most).toBe(bound)
})

test.for([
  ['no object', null, TypeError],
  ['an unknown member', { ...fresh(), delay: 1 }, TypeError],
  ['a wrong delay', { ...fresh(), delayMs: -1 }, TypeError],
  ['a payload that is not JSON', { ...fresh(), payload: new Map() }, Error],
  ['no key', { ...fresh(), key: '' }, OnceError],
] as const)('a job with %s ends the call at its index, and closes the source', async ([, bad, type]) => {
  const { pay, job, payments } = shopOn(memory())
  const source = (function* () {
    yield* [job('a'), bad as never, job('b')]
  })()
  const error = await pay.startMany(source).catch((thrown: unknown) => thrown)
  expect(error).toBeInstanceOf(type)
  expect(error).toMatchObject({ index: 1, message: expect.stringContaining('index 1') })
  expect([source.next().done, await payments()]).toEqual([true, ['a']])
})

test('wrong arguments are refused, and an empty list is not', async () => {
  const { pay } = shopOn(memory())
  await expect(pay.startMany(fresh() as never)).rejects.toThrow(/takes an iterable/)
  await expect(pay.startMany([], { delay: 1 } as never)).rejects.toThrow(/delay/)
  expect(await pay.startMany([])).toEqual({ started: 0, exists: 0, replaced: 0 })
})

test('an error of the source or the store passes unchanged, after the jobs under way are stored', async () => {
  const store = memory()
  const { pay, job, payments } = shopOn(store)
  function* jobs() {
    yield job('a')
    throw FAILED
  }
  await expect(pay.startMany(jobs())).rejects.toBe(FAILED)
  const away = new OnceError('STORE_UNAVAILABLE', 'away')
  store.jobs.enqueue = () => Promise.reject(away)
  await expect(pay.startMany([job('b')])).rejects.toBe(away)
  expect(await payments()).toEqual(['a'])
})

test('an abort from the event loop ends a long list', async () => {
  const { pay, job } = shopOn(memory())
  const abort = new AbortController()
  function* jobs() {
    setImmediate(() => abort.abort(FAILED))
    for (const key of keys(20_000)) yield job(key)
  }
  await expect(pay.startMany(jobs(), { signal: abort.signal })).rejects.toBe(FAILED)
  await expect(pay.startMany([], { signal: abort.signal })).rejects.toBe(FAILED)
})

test('a call that outlives its failed work stores no job by itself', async () => {
  const { once, pay, job, payments } = shopOn(memory())
  let starting: Promise<unknown> | undefined
  const failing = once.transaction(fresh(), async () => {
    await new Promise<void>((started) => {
      starting = pay.startMany(jobs(started))
    })
    throw FAILED
  })
  async function* jobs(started: () => void) {
    yield job('a')
    started()
    await failing.catch(() => {})
    yield job('b')
  }
  await expect(failing).rejects.toBe(FAILED)
  await expect(starting).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
  await expect(starting).rejects.toThrow('The transaction ended before startMany did')
  expect(await payments()).toEqual([])
})
