/**
 * For viewers: each read without the amounts and references of calls, which are data of users. A new read needs an entry.
 *
 * @module
 */

import { type ListedCall, orderText } from '../../src/admin/inspection/unaccounted-calls.ts'
import type { Reads } from './protocol.ts'

type Filters = {
  readonly [Name in Exclude<keyof Reads, 'session'>]: (answer: Reads[Name]['answer']) => Reads[Name]['answer']
}

/** Operators may share the given answer, so no filter changes it. */
export const FOR_VIEWERS: Filters = {
  attention: hasNoFacts,
  audit: hasNoFacts,
  causes: hasNoFacts,
  items: hasNoFacts,
  jobs: (page) => ({ ...page, jobs: page.jobs.map((job) => ({ ...job, reference: null })) }),
  search(found) {
    const hits = found.hits.map((hit) => ({
      ...hit,
      calls: hit.calls?.map(({ effect, state, atMs, isRepeated }) => ({ effect, state, atMs, isRepeated })),
    }))
    return { ...found, hits }
  },
  story(story) {
    if (story.operation?.listed === undefined) return story
    return { ...story, operation: { ...story.operation, listed: story.operation.listed.map(withoutFacts) } }
  },
  system: hasNoFacts,
  unaccounted: (calls) => calls.map((call) => ({ ...withoutFacts(call), order: orderText(withoutFacts(call)) })),
}

function hasNoFacts<Answer>(answer: Answer): Answer {
  return answer
}

function withoutFacts(call: ListedCall): ListedCall {
  return { ...call, facts: undefined }
}
