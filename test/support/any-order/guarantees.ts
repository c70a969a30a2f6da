/** The promises of docs/reference/guarantees.md, checked on the history of a case that has ended. */
import { identify } from '../../../src/domain/operation/identity.ts'
import { QUEUE } from './application.ts'
import type { Case } from './case.ts'
import { wrongCounts } from './counts.ts'
import { AUDIT, type Body, type History, idOf, numberOf, type Publication } from './history.ts'

/** Yields the evidence of each breach. */
type Check = (played: Case, history: History) => Iterable<string>

const CHECKS: Readonly<Record<string, Check>> = {
  'no surprise': (_, history) => history.surprises,

  *'I1, I2 one outcome'(_, history) {
    const committed = history.facts('operation').map(({ key }) => key)
    yield* onceEach(history.confirmed, committed)
  },

  *'I6 only committed messages are published, unchanged'(_, history) {
    const payloads = new Map(added(history).map((body) => [idOf(body.number), JSON.stringify(body)]))
    for (const { message } of history.publications) {
      if (message.payload !== payloads.get(message.id)) yield `m${numberOf(message.id)}`
    }
  },

  *'I7 every message is published'(played, history) {
    if (played.listeners?.withoutBroker) return
    const arrived = firstArrivals(history)
    for (const { number } of added(history).filter(mustArrive)) {
      if (!arrived.has(number) && !isOnlyForListeners(played, history, number)) yield `m${number}`
    }
  },

  *'I7 at most once'(_, history) {
    for (const { number } of added(history).filter((body) => !mustArrive(body))) {
      if (publicationsOf(history, number).length > 1) yield `m${number}`
    }
  },

  *'I8 order of publishing'(played, history) {
    const arrived = firstArrivals(history)
    const bodies = added(history).filter(
      ({ number }) => !hasLeftItsKey(played, history, number) && !isOnlyForListeners(played, history, number),
    )
    for (const [earlier, later] of overtakings(bodies, [...arrived.keys()])) {
      const { sentAt } = arrived.get(later) as Publication
      // The relay of listeners passes messages on that it got before the refusal.
      const wasOut = (one: Publication) =>
        one.refusal !== undefined &&
        (played.listeners !== undefined || (one.sentAt < sentAt && sentAt < one.answeredAt))
      if (played.relay.strictOrder !== false || !publicationsOf(history, earlier).some(wasOut))
        yield `m${later} before m${earlier}`
    }
  },

  *'I9 the consumer applies each message once'(played, history) {
    if (played.consumer !== undefined) yield* onceEach([...firstArrivals(history).keys()], appliedBy(history, QUEUE))
  },

  *'I9 the receipt of an inbox follows the commit'(_, history) {
    for (const { number, facts } of history.receipts) {
      if (!facts.some(({ by, body }) => by === QUEUE && body.number === number)) yield `m${number}`
    }
  },

  *'a consumer keeps the order of its queue'({ consumer, competing, host }, history) {
    if (consumer === undefined || consumer.orderBy === false || competing || host?.beside) return
    const bodies = [...firstArrivals(history).values()].map(
      ({ message }) => JSON.parse(String(message.payload)) as Body,
    )
    for (const [earlier, later] of overtakings(bodies, appliedBy(history, QUEUE))) yield `m${later} before m${earlier}`
  },

  *'I9 a listener applies each message once'(played, history) {
    if (played.listeners === undefined) return
    const applied = appliedBy(history, AUDIT)
    const expected = added(history).filter((body) => mustArrive(body) || applied.includes(body.number))
    yield* onceEach(numbers(expected), applied)
  },

  *'I8 a listener keeps the order of a key'(played, history) {
    const bodies = added(history).filter(({ number }) => !hasLeftItsKey(played, history, number))
    for (const [earlier, later] of overtakings(bodies, appliedBy(history, AUDIT))) yield `m${later} before m${earlier}`
  },

  *'I12 each step of a job commits once'(played, history) {
    const committed = history.facts('step').map(({ job, step }) => `${job} ${step}`)
    const last = (job: string) => (played.jobs?.compensates ? [refunds(history, job) > 0 ? 'release' : 'ship'] : [])
    const expected = jobsOf(played, history).flatMap(({ job, isUnknown }) =>
      (isUnknown ? ['reserve'] : ['reserve', 'book', ...last(job)]).map((step) => `${job} ${step}`),
    )
    yield* onceEach(expected, committed)
  },

  *'a job is refunded once if it is rejected, and otherwise never'(played, history) {
    for (const { job, id } of jobsOf(played, history)) {
      const outcome = history.outcomes.get(id)
      if (refunds(history, job) !== Number(outcome === 'rejected')) yield `${job} is ${outcome}`
    }
  },

  *'a stamp is rejected if and only if its handler or a cancel says so'(_, history) {
    for (const [job, { id, rejects }] of history.stamps) {
      const answer = history.stampCancels.get(job) ?? 'decided'
      const expected = rejects || answer !== 'decided' ? 'rejected' : 'succeeded'
      const outcome = history.outcomes.get(id)
      if (outcome !== expected || answer === 'notFound') yield `${job} is ${outcome} after ${answer}`
    }
  },

  *'I12 a stamp commits once, and its compensation once if and only if it is rejected after that'(_, history) {
    const facts = history.facts('stamp')
    for (const [job, { id }] of history.stamps) {
      const steps = facts.flatMap((fact) => (fact.job === job ? fact.step : [])).join()
      const isCancelled = (history.stampCancels.get(job) ?? 'decided') !== 'decided'
      const expected = history.outcomes.get(id) === 'rejected' ? 'stamp,unstamp' : 'stamp'
      if (steps !== expected && !(isCancelled && steps === '')) yield `${job} has committed [${steps}]`
    }
  },

  *'I15 the claim of a job is counted if it has begun, and given back if not'(_, history) {
    for (const { id, hasBegun, starts } of history.settlements) {
      if (hasBegun !== starts > 0) yield `${id} is ${hasBegun ? 'counted' : 'given back'} after ${starts} starts`
    }
  },

  *'I15 work that was given back is not counted'({ isUndisturbed }, history) {
    for (const [subject, starts] of history.starts) {
      for (const [index, { attempt, claims }] of starts.entries()) {
        if (attempt <= Math.min(claims, isUndisturbed ? index + 1 : claims)) continue
        yield `${subject} has attempt ${attempt} after ${claims} claims and ${index} starts`
      }
    }
  },

  *'I3 no two owners of a job start with one fence'(_, history) {
    for (const [id, starts] of history.starts) {
      const fences = starts.flatMap(({ fence }) => fence ?? [])
      if (new Set(fences).size < fences.length) yield `${id} has the fences ${fences.join()}`
    }
  },

  'a kind keeps its concurrency': (_, history) => history.crowded,

  *'I1 a cancelled job has paid nothing or got it back, and any other has paid'(_played, history) {
    for (const [job, answer] of history.cancels) {
      const [paid, back] = ['fare', 'fare-back'].map(
        (name) => new Set(history.calls.filter((call) => call.job === `${job} ${name}`).map(({ key }) => key)).size,
      )
      const isKept = answer === 'decided' ? paid === 1 && back === 0 : answer !== 'notFound' && paid === back
      const outcome = history.outcomes.get(identify('trips', job).id)
      if (outcome !== (answer === 'decided' ? 'succeeded' : 'rejected')) yield `${job} is ${outcome} after ${answer}`
      if (!isKept || Number(paid) > 1) yield `${job} paid ${paid} times and got ${back} back after ${answer}`
    }
  },

  *'I10, I11 the provider acts once'(played, history) {
    const { delivery = 'keyed' } = played.jobs ?? {}
    for (const { job, isUnknown } of jobsOf(played, history)) {
      const calls = history.calls.filter((call) => call.job === job)
      // A provider with keys ignores the repeat of a request.
      const acts = delivery === 'keyed' ? new Set(calls.map((call) => JSON.stringify(call))).size : calls.length
      if (acts > 1 || (acts === 0 && !isUnknown)) yield `${acts} times for ${job}`
    }
  },

  'the events of the stream agree with the history': wrongCounts,
}

export function brokenGuarantee(played: Case, history: History): string | undefined {
  for (const [name, check] of Object.entries(CHECKS)) {
    const [evidence] = check(played, history)
    if (evidence !== undefined) return `${name}: ${evidence}`
  }
  return undefined
}

const added = (history: History): Body[] => history.facts('added').map(({ body }) => body)
const numbers = (bodies: readonly Body[]): number[] => bodies.map(({ number }) => number)
const mustArrive = ({ delivery }: Body): boolean => delivery !== 'at-most-once'

function refunds(history: History, job: string): number {
  return new Set(history.calls.filter((call) => call.job === `${job} refund`).map(({ key }) => key)).size
}

function appliedBy(history: History, consumer: string): number[] {
  return history.facts('applied').flatMap(({ by, body }) => (by === consumer ? [body.number] : []))
}

function publicationsOf(history: History, number: number): Publication[] {
  return history.publications.filter(({ message }) => numberOf(message.id) === number)
}

/** By the number of the message, in the order of the queue. */
function firstArrivals(history: History): Map<number, Publication> {
  const first = new Map<number, Publication>()
  for (const one of history.queued) if (!first.has(numberOf(one.message.id))) first.set(numberOf(one.message.id), one)
  return first
}

/** Later messages wait for one in quarantine, unless the relay was asked to go on. */
function hasLeftItsKey({ relay }: Case, history: History, number: number): boolean {
  return relay.stopKeyOnQuarantine === false && history.redriven.has(`outbox ${number}`)
}

/** A message that a listener takes is not sent again if no queue takes it. */
function isOnlyForListeners({ listeners, brokerTopics }: Case, history: History, number: number): boolean {
  if (listeners === undefined || brokerTopics) return false
  return publicationsOf(history, number).some(({ refusal }) => refusal === 'returned')
}

function jobsOf({ listeners, jobs }: Case, history: History): { job: string; id: string; isUnknown: boolean }[] {
  const stepped = new Set(history.facts('step').map(({ job }) => job))
  const mails = added(history)
    .filter(
      (body) => listeners && jobs && body.topic === 'mail' && (mustArrive(body) || stepped.has(idOf(body.number))),
    )
    .map(({ number }) => ({ scope: 'listener:mail', job: idOf(number) }))
  const started = history.facts('started').map(({ job }) => ({ scope: 'jobs', job }))
  return [...started, ...mails].map(({ scope, job }) => ({
    job,
    id: identify(scope, job).id,
    isUnknown: jobs?.delivery === 'at-most-once' && history.unknown.has(identify(scope, job).id),
  }))
}

function* onceEach<T extends string | number>(expected: readonly T[], happened: readonly T[]): Iterable<string> {
  for (const one of new Set([...expected, ...happened])) {
    const times = happened.filter((other) => other === one).length
    if (times !== (expected.includes(one) ? 1 : 0)) yield `${one} happened ${times} times`
  }
}

/** Pairs of messages with one key that `order` has the other way round. */
function* overtakings(bodies: readonly Body[], order: readonly number[]): Iterable<[earlier: number, later: number]> {
  for (const [index, earlier] of bodies.entries()) {
    for (const later of bodies.slice(index + 1)) {
      const place = order.indexOf(later.number)
      const isEarly = place !== -1 && place < order.indexOf(earlier.number)
      if (isEarly && earlier.key !== undefined && earlier.key === later.key) yield [earlier.number, later.number]
    }
  }
}
