/** Shrinks a failing case: removes faults, steps, messages and options as long as the same guarantee breaks. */
import type { Case } from './case.ts'
import { type Played, play } from './play.ts'

const PLAYS_MAX = 600
/** Members without which a case or a step is incomplete. */
const REQUIRED = new Set('seed latencyMs faultRate faults relay steps act messages process of forMs'.split(' '))

const guaranteeOf = ({ broken }: Played) => broken?.split(':')[0]

export async function shrink(failing: Case, first: Played): Promise<{ shortest: Case; played: Played }> {
  const given: Case = { ...failing, spared: undefined, faults: first.faults }
  let best = { shortest: given, played: first }
  let plays = 0
  for (let hasShrunk = true; hasShrunk;) {
    hasShrunk = false
    for (let index = 0; plays < PLAYS_MAX; plays += 1) {
      const candidate = smaller(best.shortest)[index] as Case | undefined
      if (candidate === undefined) break
      const played = await play(candidate)
      if (guaranteeOf(played) === guaranteeOf(first)) {
        best = { shortest: { ...candidate, faults: played.faults }, played }
        hasShrunk = true
      } else index += 1
    }
  }
  return best
}

/** Each way to remove one part of `value`, large parts first. */
function smaller(value: unknown): unknown[] {
  if (typeof value !== 'object' || value === null) return []
  if (Array.isArray(value)) {
    // A fault is a pair of texts.
    if (typeof value[0] === 'string') return []
    const shorter: unknown[] = []
    for (let size = value.length; size >= 1; size = Math.floor(size / 2)) {
      for (let end = value.length; end >= size; end -= size) shorter.push(value.toSpliced(end - size, size))
    }
    return [...shorter, ...value.flatMap((item, index) => smaller(item).map((less) => value.with(index, less)))]
  }
  const members = Object.entries(value).filter(([name]) => name !== 'backoff')
  return [
    ...members
      .filter(([name]) => !REQUIRED.has(name))
      .map(([name]) => Object.fromEntries(Object.entries(value).filter(([other]) => other !== name))),
    ...members.flatMap(([name, member]) => smaller(member).map((less) => ({ ...value, [name]: less }))),
  ]
}
