import { describe, expect, test } from 'vitest'
import { createOnce } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { DOWN, down, Shop } from '../cancel/cancel.cases.ts'
import { later } from '../family/family.cases.ts'
import { exhaustedCases, GIVES_UP } from './exhausted.cases.ts'
import { finalCases } from './final.cases.ts'

describe('a final step', () => finalCases(() => new Shop(memory())))

describe('a job that may give up', () => {
  exhaustedCases(() => new Shop(memory()))

  test('onError gets each error once, and the last one as job-exhausted', async () => {
    const errors: unknown[] = []
    const once = createOnce({ store: memory(), quiet: true, onError: (error, { code }) => errors.push([code, error]) })
    await once.define('preview', { ...GIVES_UP, failuresMax: 2, handler: down }).add(null)
    await later({ once } as Shop)
    await later({ once } as Shop)
    expect(errors).toEqual([
      ['job-failed', DOWN],
      ['job-exhausted', DOWN],
    ])
  })

  test('a refund kind refuses the option', () => {
    const { once } = new Shop(memory())
    // @ts-expect-error The type refuses it too.
    expect(() => once.defineRefund('refund', { whenExhausted: 'reject', handler() {} })).toThrow('still owed')
  })
})
