import { describe, expect, test } from 'vitest'
import { identify } from '../../../../src/domain/operation/identity.ts'
import { causesAfter, marksOf, operationMark, scopeMark } from '../../../../src/domain/stored/causes.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { familyCases } from './family.cases.ts'

describe('memory', () => familyCases(() => new Shop(memory())))

test('a job in an endless chain keeps its first starter and every scope, and its causes stop growing', () => {
  const request = identify(['ann', 'POST /orders'], 'first')
  let causes = causesAfter([request])
  const lengths = Array.from({ length: 100 }, (_, at) => {
    causes = causesAfter([{ ...identify('chain', String(at)), family: { causes } }])
    return causes.length
  })
  expect(lengths[99]).toBe(lengths[50])
  expect(marksOf({ causes })).toEqual(expect.arrayContaining([operationMark(request.id), scopeMark(['ann'])]))
  expect(causes).not.toContain('ann')
})
