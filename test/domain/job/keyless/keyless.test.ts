import { describe, expect, test } from 'vitest'
import { createOnce } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { keylessCases } from './keyless.cases.ts'

describe('memory', () => keylessCases(() => new Shop(memory())))

test('a paying kind with a scope needs a refund kind with perTenant, also without key', () => {
  const once = createOnce({ store: memory(), quiet: true })
  const refund = once.defineRefund('refund', { handler() {} })
  expect(() => once.define('pay', { scope: () => 'acme', whenUnused: { paid: refund }, handler() {} })).toThrow(
    'perTenant',
  )
})
