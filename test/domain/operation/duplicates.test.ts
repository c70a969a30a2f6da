/** No code of the application runs for a finished key. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createOnce, rejected } from '../../../src/index.ts'
import { STORES } from '../../support/http/everywhere.ts'

describe.each(Object.entries(STORES))('on %s', (_name, harness) => {
  test.for([null, rejected('no')])(
    'the work of a transaction does not start again after the result %o',
    async (result) => {
      const opened = await harness.open()
      onTestFinished(() => opened.close())
      const work = vi.fn(() => result)
      const call = (payload: number) =>
        createOnce({ store: opened.store }).transaction({ scope: 'shop', key: 'order-7', payload }, work)
      await call(1)
      expect(await call(1)).toMatchObject({ replayed: true })
      await expect(call(2)).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' })
      expect(work).toHaveBeenCalledOnce()
    },
  )
})
