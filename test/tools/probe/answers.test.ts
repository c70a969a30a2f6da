import { expect, test } from 'vitest'
import { differingMember, outcomeMembers } from '../../../tools/probe/answers.ts'
import { newIds } from '../../../tools/probe/request.ts'

test('only members that tell operations apart are an outcome: no constants, times, request ids or echoes', () => {
  const answer = (id: number) => {
    const ids = newIds()
    const body = { order: { id }, ref: ids.id, state: 'new', requestId: `r${id}`, made: `2030-01-0${id}T10:00:00Z` }
    return { ids, text: JSON.stringify(body) }
  }
  expect(outcomeMembers(answer(1), answer(2))).toEqual(['order.id'])
})

test.for([
  ['{"replayed":true,"id":7}', undefined],
  ['{"id":"7"}', undefined],
  ['{"existing":{"id":7}}', undefined],
  ['{"id":8,"cents":7}', 'id'],
  ['{"duplicate":true}', 'id'],
  ['', 'id'],
] as const)('after {"id":7} the answer %s differs in %s', ([repeat, member]) => {
  expect(differingMember(['{"id":7}', repeat], ['id'])).toBe(member)
})
