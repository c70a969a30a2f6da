/** The claims about `kind.startMany` that hold on every store. */
import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import type { Store } from '../../../src/contracts/store/store.ts'
import { FAILED, fresh, shopOn } from '../transaction/joined-claims.ts'

export const keys = (count: number): string[] => Array.from({ length: count }, (_, n) => `order ${n + 1_000}`)

export function startManyClaims<Tx>(store: () => Store<Tx>): void {
  test('each job of an encrypted stream runs once, although two calls start it', async () => {
    const secret = randomBytes(32)
    const encryption = { current: 'a', keys: { a: secret } }
    const { pay, job, payments } = shopOn(store(), { encryption })
    async function* jobs(count: number) {
      for (const key of keys(count)) yield job(key)
    }
    expect(await pay.startMany(jobs(5))).toEqual({ started: 5, exists: 0, replaced: 0 })
    expect(await pay.startMany(jobs(12))).toEqual({ started: 7, exists: 5, replaced: 0 })
    expect(await payments()).toEqual(keys(12))
  })

  test('jobs with one key take effect in the order of the list', async () => {
    const { pay, job, payments } = shopOn(store())
    expect(await pay.startMany([job('a'), job('a')])).toEqual({ started: 1, exists: 1, replaced: 0 })
    const versions = ['b1', 'b2', 'b3', 'b4', 'b5', 'b6'].map((payload) => job('b', payload))
    expect(await pay.startMany(versions, { whenExists: 'replace' })).toEqual({ started: 1, exists: 0, replaced: 5 })
    await expect(pay.startMany([job('c', 'c1'), job('c', 'c2')])).rejects.toMatchObject({ index: 1 })
    expect(await payments()).toEqual(['a', 'b6', 'c1'])
  })

  test('the error names the first job that fails, and every job before it is stored', async () => {
    const { pay, job, payments } = shopOn(store())
    await pay.start(job('taken'))
    const error = await pay
      .startMany([...keys(3).map((key) => job(key)), job('taken', 'SECRET'), job('')])
      .catch((e) => e)
    expect(error).toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED', index: 3 })
    expect(error.message).toMatch(/startMany has started every job before index 3, .*\[IDEMPOTENCY_KEY_REUSED\]$/)
    expect(error.message).not.toContain('SECRET')
    expect(await payments()).toEqual([...keys(3), 'taken'])
  })

  test('an erased key counts as existing and stops no later job, also inside a work', async () => {
    const { once, pay, job, payments } = shopOn(store())
    await pay.run(job('erased'))
    const { scope, key } = job('erased')
    await once.admin.erase({ scope, key }, { actor: 'ops', reason: 'the customer asked' })
    const counts = { started: 1, exists: 1, replaced: 0 }
    expect(await pay.startMany([job('erased'), job('a')])).toEqual(counts)
    expect((await once.transaction(fresh(), () => pay.startMany([job('erased'), job('b')]))).value).toEqual(counts)
    expect(await payments()).toEqual(['a', 'b', 'erased'])
  })

  test('the delay of a job replaces that of the call', async () => {
    const { pay, job, payments } = shopOn(store())
    await pay.startMany([job('later'), { ...job('now'), delayMs: 0 }], { delayMs: 3_600_000 })
    expect(await payments()).toEqual(['now'])
  })

  test('inside a work the jobs roll back and commit with it, even if the call is not awaited', async () => {
    const { once, pay, job, payments } = shopOn(store())
    const failing = once.transaction(fresh(), async () => {
      await pay.startMany([job('a'), job('b')])
      throw FAILED
    })
    await expect(failing).rejects.toBe(FAILED)
    async function* jobs() {
      yield job('c')
      await pay.start(job('d'))
      yield job('e')
    }
    await once.transaction(fresh(), () => void pay.startMany(jobs()))
    expect(await payments()).toEqual(['c', 'd', 'e'])
  })
}
