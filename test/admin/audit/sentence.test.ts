import { expect, test } from 'vitest'
import { actSentence } from '../../../src/admin/audit/sentence.ts'

test.for([
  ['done', 'found'],
  ['notApplied', 'not applied'],
])('the audit says that a call was resolved as %s', ([proof, words]) => {
  const entry = {
    act: 'effect.resolve',
    subject: '',
    actor: 'ann',
    reason: 'ticket 7',
    detail: JSON.stringify({ proof }),
  }
  expect(actSentence(entry)).toBe(`ann set the result of the call to "${words}". Reason: ticket 7`)
})
