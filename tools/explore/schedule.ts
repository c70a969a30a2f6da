/**
 * Schedule: the faults of one run, each with the number of the choice at which it happens.
 *
 * A run records its choices. New schedules are made from them, and a later run must meet the same choices up to its last fault.
 *
 * @module
 */

import { NoVerdict } from './result.ts'

/** Beside these, the faults are the outside events. */
export const FAULTS = ['crash', 'deploy', 'rollback', 'reset', 'throttle', 'decline', 'lose'] as const

export interface Fault {
  readonly choice: number
  readonly name: string
}

export interface Choice {
  readonly faults: readonly string[]
  /** The step that had ended last. */
  readonly after: string
  /** Since the moment before, the package has only written for itself, as it does for a claim. */
  readonly isSilent: boolean
}

export interface Schedule {
  readonly faults: readonly Fault[]
  /** The choices of the run that this schedule was made from. */
  readonly earlier?: readonly Choice[]
}

const NO_FAULT = 'no fault'
/** Step names may contain ids and times. */
const WORD_WITH_DIGIT = /[\w-]*\d[\w-]*/g

export const withoutIds = (text: string): string => text.replaceAll(WORD_WITH_DIGIT, '#')

export function textOf({ faults }: Schedule): string {
  return faults.map(({ choice, name }) => `${choice} ${name}`).join(', ') || NO_FAULT
}

export function scheduleOf(text: string): Schedule {
  const faults = (text === NO_FAULT ? [] : text.split(',')).map((part) => {
    const [, choice, name] = /^\s*(\d+) (.*\S)\s*$/.exec(part) ?? []
    if (name === undefined) throw new TypeError(`explore only takes the text of a failure, such as '4 cancel, 9 crash'`)
    return { choice: Number(choice), name }
  })
  return { faults }
}

/** The choices of one run. */
export class Choices {
  readonly made: Choice[] = []
  /** The names of the faults that have happened. */
  readonly faults: string[] = []
  readonly #schedule: Schedule

  constructor(schedule: Schedule) {
    this.#schedule = schedule
  }

  /** @returns the fault that the schedule has here. */
  choose(faults: readonly string[], after: string, isSilent: boolean): string | undefined {
    const number = this.made.push({ faults, after, isSilent }) - 1
    const earlier = this.#schedule.earlier?.[number]
    if (earlier !== undefined && number <= this.#lastEqual()) {
      if (withoutIds(earlier.after) !== withoutIds(after) || earlier.faults.join() !== faults.join())
        throw this.#differs()
    }
    const name = this.#schedule.faults.find(({ choice }) => choice === number)?.name
    if (name === undefined) return undefined
    if (!faults.includes(name)) throw this.#differs()
    this.faults.push(name)
    return name
  }

  /** Called when the run has nothing more to do. */
  end(): void {
    if (this.made.length <= this.#lastEqual()) throw this.#differs()
  }

  /** The number of the last choice that must be as in the earlier run. */
  #lastEqual(): number {
    const { faults, earlier = [] } = this.#schedule
    return faults.at(-1)?.choice ?? earlier.length - 1
  }

  #differs(): NoVerdict {
    const { earlier } = this.#schedule
    if (earlier === undefined) return new NoVerdict('This schedule does not occur with this code. Remove `only`.')
    const number = Math.max(0, this.made.length - 1)
    const [before, now] = [earlier[number]?.after, this.made[number]?.after]
    const place = before === now ? `something else followed ${now}` : `it came to ${now} instead of ${before}`
    return notRepeatable(`with the same faults, ${place}`)
  }
}

export function notRepeatable(how: string): NoVerdict {
  const causes = 'a variable outside of `app`, a provider that is used again, or a decision by a random id'
  return new NoVerdict(`The run is not repeatable: ${how}. Look for ${causes}.`)
}
