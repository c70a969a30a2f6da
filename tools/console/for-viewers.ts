/**
 * For viewers: each read without the amounts and references of calls, which are data of users. A new read needs an entry.
 *
 * @module
 */

import { type ListedCall, orderText } from '../../src/admin/inspection/unaccounted-calls.ts'
import { withoutAmounts } from '../../src/admin/order-money.ts'
import type { Reads, WithMoney } from './protocol.ts'

type Filters = {
  readonly [Name in Exclude<keyof Reads, 'session'>]: (answer: Reads[Name]['answer']) => Reads[Name]['answer']
}

/** Operators may share the given answer, so no filter changes it. */
export const FOR_VIEWERS: Filters = {
  attention: withBareMoney,
  audit: withBareMoney,
  causes: hasNoFacts,
  items: withBareMoney,
  jobs: (page) => withBareMoney({ ...page, jobs: page.jobs.map((job) => ({ ...job, reference: null })) }),
  schedules: hasNoFacts,
  search(found) {
    const hits = found.hits.map((hit) => ({
      ...hit,
      calls: hit.calls?.map(({ effect, state, atMs, result, isRepeated }) => ({
        effect,
        state,
        atMs,
        result,
        isRepeated,
      })),
      money: hit.money?.map(withoutAmounts),
    }))
    return { ...found, hits, money: found.money?.map(withoutAmounts) }
  },
  story(given) {
    const story = withBareMoney(given)
    if (story.operation?.listed === undefined) return story
    return { ...story, operation: { ...story.operation, listed: story.operation.listed.map(withoutFacts) } }
  },
  subject: withBareMoney,
  system: hasNoFacts,
  unaccounted: (calls) =>
    calls.map((call) => withBareMoney({ ...withoutFacts(call), order: orderText(withoutFacts(call)) })),
}

function hasNoFacts<Answer>(answer: Answer): Answer {
  return answer
}

function withBareMoney<Answer extends WithMoney>(answer: Answer): Answer {
  return { ...answer, money: answer.money.map(withoutAmounts) }
}

function withoutFacts<Call extends ListedCall>(call: Call): Call {
  return { ...call, facts: undefined }
}
