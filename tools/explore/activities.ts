/**
 * Activities: follows the jobs, steps and effects of a run as a tracer, and writes them into the story.
 *
 * @module
 */

import { inspect } from 'node:util'
import { isOfRefundJob } from '../../src/admin/inspection/unaccounted-calls.ts'
import { type FactFields, missingDirection } from '../../src/domain/payment/facts.ts'
import { type ProviderProfile, providers } from '../../src/domain/provider/index.ts'
import type { OnceEvent, Part } from '../../src/shared/events/event.ts'
import type { Span, Tracer } from '../../src/shared/events/tracer.ts'
import { withTimers } from './clock.ts'
import type { Attempt, Findings } from './findings.ts'
import { here, NOWHERE, type Place } from './place.ts'
import type { Process } from './process.ts'
import { NoVerdict } from './result.ts'
import type { Story } from './story.ts'
import { quoted, type Statement } from './transactions.ts'

export interface Effect {
  readonly operationId: string
  readonly name: string
  /** With the number of its round. */
  readonly storedName: string
  readonly attempt: Attempt
  readonly place: Place
  /** It is `at-least-once`. */
  readonly mayRepeat: boolean
  readonly attemptsMax?: number | undefined
  /** Its provider stores an error of its own for the key, as version 1 of Stripe's API does. */
  readonly storesErrors: boolean
  calls: number
  /** By its `facts.direction`, a debt remains if the provider refuses it. */
  isOwed: boolean
  isMoney: boolean
}

interface Activity {
  readonly part: Part
  readonly name: string
  readonly id: string | undefined
  readonly process: Process
  readonly number: number
}

type Reached = Pick<Effect, 'storedName' | 'place' | 'mayRepeat' | 'attemptsMax' | 'storesErrors'>

const NOT_REACHED: Reached = { storedName: '', place: NOWHERE, mayRepeat: false, storesErrors: false }

/** The words of the story for the results of events. */
const WORDS: Readonly<Record<string, string>> = { inDoubt: 'in doubt', unresolved: 'unknown', leaseLost: 'stopped' }

export class Activities {
  /** Attempts of jobs that have ended. */
  attempts = 0
  rejections = 0
  /** A transaction that is tried again runs its work again. */
  brokenTransactions = 0
  hasRunHandler = false
  /** Of the step that a handler has come to last. */
  place: Place = NOWHERE
  /** Of the step at which a job has last begun to wait. */
  placeOfWait: Place = NOWHERE
  placeOfWrite: Place = NOWHERE
  /** Of the jobs that have run, by their ids. */
  readonly kinds: Map<string, string> = new Map()
  readonly #story: Story
  readonly #findings: Findings
  readonly #fail: (problem: NoVerdict) => void
  readonly #numbersJobs: boolean
  readonly #openEffects = new Set<Effect>()
  readonly #open = new Set<Activity>()
  /** By the id of the operation and the name of the step. */
  readonly #reached = new Map<string, Reached>()
  /** By the id of the operation. */
  readonly #lastCalls = new Map<string, Place>()
  #count = 0
  /** The effects for which a call was seen, in any attempt. */
  readonly #seen = new Set<string>()

  /** @param numbersJobs - The story tells the jobs of one kind apart, in the order of their first attempts. */
  constructor(story: Story, findings: Findings, fail: (problem: NoVerdict) => void, numbersJobs: boolean) {
    this.#numbersJobs = numbersJobs
    this.#story = story
    this.#findings = findings
    this.#fail = fail
  }

  get openEffect(): Effect | undefined {
    return [...this.#openEffects].find(({ calls }) => calls > 0)
  }

  tracerFor(process: Process): Tracer {
    return {
      carrier: () => undefined,
      reaches: (id, name, call) => {
        const [place, before] = [here(), this.place]
        // The package starts some steps itself, such as those of `undo`.
        this.place = () => place() ?? before()
        if (call === undefined) return
        this.#lastCalls.set(id, place)
        const { storedName } = call
        const { request, delivery, provider, facts, attemptsMax } = Object(call.options) as Record<string, unknown>
        const { amount, direction } = Object(facts) as FactFields
        // The handler may catch this error, and a job would be retried for ever.
        if (amount !== undefined && direction === undefined)
          this.#fail(new NoVerdict(`${missingDirection(name).message}. The call is never sent.`, { place: place() }))
        const how = { mayRepeat: delivery === 'at-least-once', attemptsMax: attemptsMax as number | undefined }
        this.#reached.set(`${id} ${name}`, { storedName, place, ...how, storesErrors: storesErrors(provider) })
        this.#findings.requested(`${id} ${storedName}`, name, request, place)
      },
      warned: (code, message) => {
        if (code === 'error-class-lost') this.#findings.add(`${message}.`, this.place)
      },
      start: (part, name, facts) => {
        const [operationId, number] = [facts?.id ?? '', ++this.#count]
        const reached = this.#reached.get(`${operationId} ${name}`) ?? NOT_REACHED
        const attempt = { owner: `${operationId} ${reached.storedName}`, number: String(number) }
        const effect: Effect = { ...reached, operationId, name, attempt, calls: 0, isOwed: false, isMoney: false }
        if (part === 'job') this.kinds.set(operationId, name)
        if (part === 'effect') this.#openEffects.add(effect)
        const activity = { part, name, id: facts?.id, process, number }
        this.#open.add(activity)
        process.activities += 1
        process.hasEntered ||= part === 'route'
        this.hasRunHandler = true
        const end = (event: OnceEvent) => {
          process.activities -= 1
          this.#open.delete(activity)
          this.#openEffects.delete(effect)
          if (process.isAlive) this.#ended(part, event)
        }
        const moves: Span['moves'] = ({ isOwed, isMoney }) => void Object.assign(effect, { isOwed, isMoney })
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

  /** The one for which the process works at this time. */
  attemptOf(process: Process): Attempt | undefined {
    const own = [...this.#open].findLast((one) => one.process === process && ['job', 'consumer'].includes(one.part))
    const { sender, number } = process.serves ?? {}
    const owner = own === undefined ? sender?.name : `${own.name} ${own.id}`
    return owner === undefined ? undefined : { owner, number: `${own?.number} ${number} ${this.brokenTransactions}` }
  }

  isInStep(process: Process): boolean {
    return [...this.#open].some((one) => one.process === process && one.part === 'step')
  }

  /** A statement of the application has changed rows. */
  wrote({ text, values, place }: Statement, isAlone: boolean): void {
    this.placeOfWrite = place
    this.#findings.did(`${text} ${inspect(values)}`)
    const { part, id } = [...this.#open].at(-1) ?? {}
    if (isAlone && (part === 'job' || part === 'run')) this.#story.step(this.#nameOf(id), 'a write outside of a step')
  }

  committedAlone(process: Process, statement: Statement): void {
    const attempt = this.attemptOf(process)
    if (attempt === undefined || !this.#findings.isRepeat(attempt, statement.text)) return
    // An event that is no request may write rows for the test.
    if (process.activities === 0 && process.serves?.sender.isRequest !== true) return
    const cure = 'Send it inside op.transaction, a guarded route or a listener, through its `tx` or a guarded pool.'
    this.#findings.add(`The statement ${quoted(statement)} has changed rows twice. ${cure}`, statement.place)
  }

  /** The call that an entry of `unaccounted` is about. */
  placeOfListed(id: string, name: string): string | undefined {
    return (isOfRefundJob(name) ? this.#lastCalls.get(id) : this.#reached.get(`${id} ${name}`)?.place)?.()
  }

  crashed(): void {
    this.#open.clear()
    this.#openEffects.clear()
  }

  #nameOf(id: string | undefined): string {
    const kind = this.kinds.get(id ?? '') ?? 'handler'
    const number = [...this.kinds].filter(([, one]) => one === kind).findIndex(([one]) => one === id) + 1
    return this.#numbersJobs && number > 1 ? `${kind} #${number}` : kind
  }

  #ended(part: Part, { event, name, id, reason, waitsFor }: OnceEvent): void {
    const result = event.slice(part.length + 1)
    const word = WORDS[result] ?? result
    const job = this.#nameOf(id)
    if (part === 'job') {
      this.attempts += 1
      if (waitsFor !== undefined) this.placeOfWait = this.place
      if (result === 'rejected') this.rejections += 1
      if (result === 'rejected' || result === 'succeeded') this.#findings.did(`${name} ${result}`)
      this.#story.end(
        job,
        waitsFor === undefined ? [word, reason].filter(Boolean).join(' with ') : `waits: ${waitsFor}`,
      )
    } else if (part === 'consumer') this.#story.tell(`${name}: ${[word, reason].filter(Boolean).join(' with ')}`)
    else if (part === 'step' || part === 'effect') {
      const note = reason?.startsWith('reconcile') === true ? reason.replace('-', ': ') : word
      this.#story.step(job, name, note === 'succeeded' ? undefined : note)
    }
    if (part === 'effect' && result === 'succeeded' && !this.#seen.has(`${id} ${name}`)) {
      const cure = 'Let it call the `url` of `provider` over HTTP.'
      const problem = `The effect "${name}" has made no call that explore could see and break. ${cure}`
      this.#fail(new NoVerdict(problem, { place: this.#reached.get(`${id} ${name}`)?.place() }))
    }
  }
}

/** @param provider - The option of an effect, which the step has yet to check. */
function storesErrors(provider: unknown): boolean {
  const profile: unknown = typeof provider === 'string' ? Reflect.get(providers, provider) : provider
  return (profile as Partial<ProviderProfile> | undefined)?.storedFailures === 'replays'
}
