/**
 * Activities: follows the jobs, steps and effects of a run as a tracer, and writes them into the story.
 *
 * @module
 */

import type { OnceEvent, Part } from '../../src/shared/events/event.ts'
import type { Span, Tracer } from '../../src/shared/events/tracer.ts'
import { withTimers } from './clock.ts'
import type { Process } from './process.ts'
import { NoVerdict } from './result.ts'
import type { Story } from './story.ts'

export interface Effect {
  readonly operationId: string
  readonly name: string
  calls: number
  movement?: Parameters<NonNullable<Span['moves']>>[0]
}

/** The words of the story for the results of events. */
const WORDS: Readonly<Record<string, string>> = { inDoubt: 'in doubt', unresolved: 'unknown', leaseLost: 'stopped' }

export class Activities {
  /** Attempts of jobs that have ended. */
  attempts = 0
  hasRunHandler = false
  /** The names of the effects that have an amount and no direction. */
  readonly undeclared: Set<string> = new Set()
  readonly #story: Story
  readonly #fail: (problem: NoVerdict) => void
  /** By the id of the operation. */
  readonly #kinds = new Map<string | undefined, string>()
  readonly #openEffects = new Set<Effect>()
  readonly #open = new Set<{ readonly part: Part; readonly id: string | undefined }>()
  /** The effects for which a call was seen, in any attempt. */
  readonly #seen = new Set<string>()

  constructor(story: Story, fail: (problem: NoVerdict) => void) {
    this.#story = story
    this.#fail = fail
  }

  get openEffect(): Effect | undefined {
    return [...this.#openEffects].find(({ calls }) => calls > 0)
  }

  tracerFor(process: Process): Tracer {
    return {
      carrier: () => undefined,
      start: (part, name, facts) => {
        const effect: Effect = { operationId: facts?.id ?? '', name, calls: 0 }
        if (part === 'job') this.#kinds.set(facts?.id, name)
        if (part === 'effect') this.#openEffects.add(effect)
        const activity = { part, id: facts?.id }
        this.#open.add(activity)
        process.activities += 1
        this.hasRunHandler = true
        const end = (event: OnceEvent) => {
          process.activities -= 1
          this.#open.delete(activity)
          this.#openEffects.delete(effect)
          if (process.isAlive) this.#ended(part, event)
        }
        const moves: Span['moves'] = (movement) => {
          effect.movement = movement
          if (movement.isMoney && !movement.isDeclared) this.undeclared.add(name)
        }
        return { run: (work) => withTimers(true, work), end, moves }
      },
    }
  }

  /** The effect that a new call belongs to. Effects that run side by side call in the order of their start. */
  effectOfCall(): Effect | undefined {
    const open = [...this.#openEffects]
    for (const { operationId, name } of open) this.#seen.add(`${operationId} ${name}`)
    const effect = open.find(({ calls }) => calls === 0) ?? open.at(-1)
    if (effect !== undefined) effect.calls += 1
    return effect
  }

  /** A statement of the application has changed rows. */
  wrote(): void {
    const { part, id } = [...this.#open].at(-1) ?? {}
    if (part === 'job' || part === 'run')
      this.#story.step(this.#kinds.get(id) ?? 'handler', 'a write outside of a step')
  }

  crashed(): void {
    this.#open.clear()
    this.#openEffects.clear()
  }

  #ended(part: Part, { event, name, id, reason, waitsFor }: OnceEvent): void {
    const result = event.slice(part.length + 1)
    const word = WORDS[result] ?? result
    const job = this.#kinds.get(id) ?? 'handler'
    if (part === 'job') {
      this.attempts += 1
      this.#story.end(
        job,
        waitsFor === undefined ? [word, reason].filter(Boolean).join(' with ') : `waits: ${waitsFor}`,
      )
    } else if (part === 'step' || part === 'effect') {
      const note = reason?.startsWith('reconcile') === true ? reason.replace('-', ': ') : word
      this.#story.step(job, name, note === 'succeeded' ? undefined : note)
    }
    if (part === 'effect' && result === 'succeeded' && !this.#seen.has(`${id} ${name}`)) {
      const cure = 'Let it call the `url` of `provider` over HTTP.'
      this.#fail(new NoVerdict(`The effect "${name}" has made no call that explore could see and break. ${cure}`))
    }
  }
}
