import { runInThisContext } from 'node:vm'
import { expect, test } from 'vitest'
import { withoutLeadingSpreads } from '../../../scripts/build/leading-spreads.ts'

test.each([
  '({ ...{ b: 1, a: 2 }, b: 3 })',
  '("größer 😀", { ...{ ...null, a: 1 }, ...{ b: 2 } })',
  `({ ...JSON.parse('{"__proto__":{"isAdmin":true}}'), a: 1 })`,
])('%s is rewritten, and keeps its members, their order and its prototype', (code) => {
  const rewritten = withoutLeadingSpreads(code)
  const value = runInThisContext(rewritten) as object
  expect(rewritten).not.toContain('{ ...')
  expect(Object.entries(value)).toEqual(Object.entries(runInThisContext(code) as object))
  expect(Object.getPrototypeOf(value)).toBe(Object.prototype)
})

test.each(['x = { ...a }', 'x = { b, ...a }', 'const { ...rest } = a', 'x = [...a, b]', "x = '{ ...a, b }'"])(
  '%s stays as it is',
  (code) => expect(withoutLeadingSpreads(code)).toBe(code),
)
