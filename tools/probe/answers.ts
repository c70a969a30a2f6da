/**
 * Answers: whether the successes of one operation report the same outcome.
 *
 * A right service may mark a replay, reorder members or add the time. So only the members that tell two operations apart,
 * such as the id of the new row, must be in every answer.
 *
 * @module
 */

import { isJson, type Member, membersOf, named, nameOf } from './body.ts'
import { type Ids, isMadeOf } from './request.ts'

export interface Answer {
  readonly text: string
  readonly ids: Ids
}

const OF_ONE_ATTEMPT =
  /(^|_)(request|req|trace|span|correlation|csrf|took|elapsed|duration|latency|ms|at|ts|now|time|timestamp|date|pid|host|worker|instance|server|meta)(_|$)/
const TIME = /^\d{4}-\d\d-\d\d[T ]\d\d:/
/** A longer text is a page, whose tokens and times cannot be told from its outcome. */
const TEXT_CHARS_MAX = 200

/** The names of the members that differ between the answers to two operations. */
export function outcomeMembers(first: Answer, second: Answer): string[] {
  const others = new Map(membersIn(second.text).map((member) => [nameOf(member), member.value]))
  return membersIn(first.text)
    .filter((member) => others.has(nameOf(member)) && others.get(nameOf(member)) !== member.value)
    .filter((member) => typeof member.value !== 'boolean' && !isMadeOf(member, first.ids))
    .filter((member) => !member.path.some((name) => named({ ...member, name }, OF_ONE_ATTEMPT)))
    .filter(({ value }) => !TIME.test(String(value)))
    .map(nameOf)
}

/** The first of `names` whose value is in one of the answers and missing from another. */
export function differingMember(texts: readonly string[], names: readonly string[]): string | undefined {
  const answers = texts.map(membersIn)
  return names.find((name) => {
    const reference = answers.flat().find((member) => nameOf(member) === name)
    if (reference === undefined) return false
    return answers.some((members) => {
      const same = members.filter((member) => nameOf(member) === name)
      // A replay may have the value in another place, or as text.
      return !(same.length > 0 ? same : members).some(({ value }) => isEqual(value, reference.value))
    })
  })
}

function isEqual(a: unknown, b: unknown): boolean {
  return String(a) === String(b) || (typeof a !== 'boolean' && a !== null && a !== '' && Number(a) === Number(b))
}

function membersIn(text: string): Member[] {
  if (/^\s*[[{]/.test(text) && isJson(text)) return membersOf(text, 'json')
  if (text.length > TEXT_CHARS_MAX || /\d\d:\d\d/.test(text)) return []
  return (text.match(/[\w-]*\d[\w-]*/g) ?? []).map((value, index) => {
    const name = `number ${index + 1}`
    return { path: [name], name, value }
  })
}
