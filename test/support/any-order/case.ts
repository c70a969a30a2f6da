/** A case: the options of an application and the events of its day, as plain data. The shrinker may remove every optional member. */
import type { Delivery } from '../../../src/domain/effect/options.ts'
import type { LiveConsumerOptions } from '../../../src/domain/inbox/options.ts'
import type { RelayOptions } from '../../../src/domain/relay/options.ts'
import { seededRandom } from '../seeded-random.ts'
import type { Area, Fault } from './network.ts'

/** A message, and the behaviour of its handlers. */
export interface Planned {
  readonly topic?: 'order' | 'mail' | undefined
  readonly key?: string | undefined
  readonly delivery?: 'at-most-once' | undefined
  /** Each handler throws this often, after its writes. */
  readonly failures?: number | undefined
  /** The duration of each handler's first run. */
  readonly takesMs?: number | undefined
  /** The first run of each handler ends its process. */
  readonly crashes?: true | undefined
  /** The consumer adds a message with this key. */
  readonly leadsTo?: string | undefined
}

/** A short job (./stamps.ts). Its step and its compensation both behave as planned. */
export interface Stamp extends Pick<Planned, 'failures' | 'takesMs' | 'crashes'> {
  readonly isSeal?: true | undefined
  readonly rejects?: true | undefined
  /** Its first owner waits this long after the step. */
  readonly lingersMs?: number | undefined
  readonly cancelsAfterMs?: number | undefined
}

export type Step = { readonly afterMs?: number | undefined } & (
  | {
      readonly act: 'send'
      readonly messages: readonly Planned[]
      readonly job?: Planned | undefined
      /** `startMany` stores them after the transaction, or inside it with `joins`. */
      readonly stamps?: readonly Stamp[] | undefined
      readonly joins?: true | undefined
    }
  /** A writer draws its number and commits after `forMs`. Other messages go by meanwhile, and one of its key follows. */
  | { readonly act: 'late'; readonly forMs: number }
  | { readonly act: 'stop' | 'kill'; readonly process: number; readonly forMs: number }
  | { readonly act: 'outage'; readonly of: 'store' | 'broker'; readonly forMs: number }
)

type Handling = Pick<
  LiveConsumerOptions<never>,
  'concurrency' | 'attemptsMax' | 'handlerTimeoutMs' | 'leaseMs' | 'pollMs' | 'backoff'
>

export interface Case {
  readonly seed: number
  readonly latencyMs: number
  readonly faultRate: number
  /** The database ends the transaction of a lost connection after this time. */
  readonly noticedMs?: number | undefined
  /** No faults are drawn here. A part only gets a backlog if those before it work. */
  readonly spared?: readonly Area[] | undefined
  /** If given, these calls fail and no others. */
  readonly faults?: readonly (readonly [call: string, fault: Fault])[] | undefined
  /** No call fails, no process dies and no handler is cut off, so each attempt that counts has reached its handler. */
  readonly isUndisturbed?: true | undefined
  readonly twoProcesses?: true | undefined
  readonly encryption?: true | undefined
  /** The sequence has wide gaps, so that the relay's low-water mark rises after each message. */
  readonly gaps?: true | undefined
  readonly lanes?: number | undefined
  readonly burstMax?: number | undefined
  /** The topic `mail` has a connection of its own. A key on two connections keeps its order only with `strictOrder`. */
  readonly routes?: true | undefined
  /** The broker must take every topic, also beside listeners. */
  readonly brokerTopics?: true | undefined
  readonly relay: Omit<RelayOptions, 'broker' | 'onEvent'>
  readonly consumer?:
    | (Handling &
        Pick<LiveConsumerOptions<never>, 'batchMax' | 'prefetch' | 'eager' | 'stopTimeoutMs'> & {
          readonly orderBy?: boolean | undefined
        })
    | undefined
  /** Both processes read the queue, so the consumer promises no order. */
  readonly competing?: true | undefined
  /** A loop around `once.inbox` takes the place of the consumer, with its name and options. */
  readonly host?:
    | {
        readonly whenFailed?: 'store' | undefined
        /** The most messages of one call. Default: the loop calls `receive`. */
        readonly receiveAll?: number | undefined
        /** The consumer reads the queue too, so neither promises an order. */
        readonly beside?: true | undefined
      }
    | undefined
  readonly listeners?:
    | (Handling & { readonly withoutBroker?: true | undefined; readonly batchMax?: number | undefined })
    | undefined
  readonly jobs?:
    | {
        readonly delivery?: Exclude<Delivery, 'at-least-once'> | undefined
        readonly concurrency?: number | undefined
        readonly kindConcurrency?: number | undefined
        readonly leaseMs?: number | undefined
        readonly claimsMax?: number | undefined
        /** After its booking, every second owner rejects the job, and the others ship it. */
        readonly compensates?: true | undefined
        /** The caller of each job also starts a trip, and cancels it after this time. */
        readonly cancelsAfterMs?: number | undefined
        readonly stopTimeoutMs?: number | undefined
      }
    | undefined
  /** A person repairs through `once.admin` (./person.ts). */
  readonly person?: true | undefined
  readonly steps: readonly Step[]
}

const BACKOFFS = [
  { minMs: 5, maxMs: 20 },
  { minMs: 20, maxMs: 200 },
  { minMs: 200, maxMs: 2_000 },
]

function drawing(seed: number) {
  const random = seededRandom(seed)
  const oneOf = <const T>(...values: readonly T[]): T => values[Math.floor(random() * values.length)] as T
  const maybe = <const T>(chance: number, ...values: readonly T[]) => (random() < chance ? oneOf(...values) : undefined)
  return { random, oneOf, maybe }
}

const several = <T>(count: number, draw: () => T): T[] => Array.from({ length: count }, draw)

/** Without the members that are undefined. */
const plain = (drawn: Case): Case => JSON.parse(JSON.stringify(drawn)) as Case

export function drawCase(seed: number): Case {
  const { random, oneOf, maybe } = drawing(seed)
  const keys = oneOf(['a'], ['a', 'b'], ['a', 'b', 'c', 'd'])
  const gapsMs = oneOf([1, 3, 10], [1, 10, 30, 100], [10, 100, 600])
  const upsets = oneOf(0, 0.2, 0.4)
  const failing = oneOf(0, 0.1, 0.3)
  const crashing = oneOf(0, 0, 0.15)
  const slowness = oneOf(0, 0.2, 0.6)
  const twoProcesses = maybe(0.5, true)
  const planned = (): Planned => ({
    topic: maybe(0.3, 'mail'),
    ...(random() < 0.1 ? { delivery: 'at-most-once' } : { key: maybe(0.9, ...keys) }),
    failures: maybe(failing, 1, 1, 2, 4),
    takesMs: maybe(slowness, 3, 20, 20, 100, 100, 1_500),
    crashes: maybe(crashing, true),
    leadsTo: maybe(0.1, ...keys),
  })
  const handling = (): Handling => ({
    concurrency: maybe(0.7, 1, 2, 4),
    attemptsMax: maybe(0.3, 1, 3),
    handlerTimeoutMs: maybe(0.3, 50, 1_000),
    leaseMs: oneOf(1_000, 3_000),
    pollMs: oneOf(100, 400, 1_000),
    backoff: oneOf(...BACKOFFS),
  })
  const jobs = maybe(0.35, {
    delivery: maybe(0.6, 'reconciled', 'at-most-once'),
    concurrency: maybe(0.5, 1, 2),
    kindConcurrency: [undefined, 1, 3][seed % 3],
    leaseMs: oneOf(1_000, 3_000),
  })
  const step = (): Step => {
    if (random() >= upsets) {
      return {
        afterMs: maybe(0.8, ...gapsMs),
        act: 'send',
        messages: several(oneOf(1, 1, 2, 4), planned),
        job: jobs && maybe(0.4, planned()),
      }
    }
    // Long enough for earlier messages to reach their handlers.
    const afterMs = oneOf(10, 40, 150, 400)
    const forMs = oneOf(1, 1, 50, 500, 2_500)
    if (random() < 0.3) return { afterMs, act: 'outage', of: oneOf('store', 'broker'), forMs }
    return { afterMs, act: oneOf('stop', 'kill'), process: twoProcesses ? oneOf(0, 1) : 0, forMs }
  }
  const listeners = maybe(0.35, { ...handling(), withoutBroker: maybe(0.4, true) })
  const consuming: Case['consumer'] = {
    ...handling(),
    batchMax: maybe(0.4, 2, 5, 50),
    prefetch: maybe(0.5, 1, 3, 10),
    eager: maybe(0.2, true),
    stopTimeoutMs: maybe(0.5, 0, 50),
    orderBy: maybe(0.3, false),
  }
  const competing = twoProcesses && maybe(0.5, true)
  const consumer = maybe(listeners?.withoutBroker ? 0 : 0.6, consuming)
  const drawn: Case = {
    seed,
    latencyMs: oneOf(2, 10, 40),
    faultRate: oneOf(0.05, 0.15, 0.3, 0.5),
    noticedMs: maybe(0.8, 50, 400, 400, 2_000),
    spared: oneOf<readonly Area[]>([], ['caller'], ['caller', consumer || listeners || jobs ? 'relay' : 'jobs']),
    twoProcesses,
    encryption: maybe(0.25, true),
    lanes: maybe(0.3, 2, 3),
    relay: {
      strictOrder: maybe(0.4, false),
      history: maybe(0.3, true),
      stopKeyOnQuarantine: maybe(0.5, false),
      batchMax: maybe(0.7, 1, 2, 5),
      windowMax: maybe(0.4, 1, 2, 8),
      bytesMax: maybe(0.15, 1, 200),
      stopTimeoutMs: maybe(0.3, 0, 20),
      leaseMs: oneOf(600, 1_500, 3_000),
      pollMs: oneOf(100, 400, 1_000),
      backoff: oneOf(...BACKOFFS),
    },
    consumer,
    competing,
    listeners,
    jobs,
    steps: several(oneOf(3, 6, 12), step),
    burstMax: maybe(0.4, 1, 2, 4),
    brokerTopics: listeners && !listeners.withoutBroker ? maybe(0.6, true) : undefined,
    gaps: maybe(0.6, true),
  }
  const late = drawn.gaps && maybe<Step>(0.5, { act: 'late', afterMs: oneOf(1, 300), forMs: oneOf(300, 1_500) })
  const steps = late ? [late, ...drawn.steps] : drawn.steps
  const hosting = { whenFailed: maybe(0.5, 'store'), receiveAll: maybe(0.6, 2, 10), beside: maybe(0.35, true) }
  const host = consumer && maybe(0.35, hosting)
  const compensates = maybe(0.4, true)
  const listening = listeners && { ...listeners, batchMax: maybe(0.5, 2, 5, 50) }
  const cancelsAfterMs = maybe(0.4, 1, 100, 400, 1_000, 3_000)
  const later = { host, steps, listeners: listening, person: maybe(0.3, true) }
  const stopTimeoutMs = maybe(0.5, 40, 400)
  return plain({ ...drawn, jobs: jobs && { ...jobs, compensates, cancelsAfterMs, stopTimeoutMs }, ...later })
}

/**
 * A rush: dozens of short jobs or events, and then the first steps of the usual case. Workers and listeners prefetch only
 * after 20 short handlers, and give back only behind a slow one.
 */
export function drawRush(seed: number): Case {
  const usual = drawCase(seed)
  const { oneOf, maybe } = drawing(-seed)
  const isUndisturbed = maybe(0.25, true)
  const behaviour = () => ({
    failures: maybe(0.1, 1, 2),
    takesMs: maybe(0.1, 30, 400, 400, 1_500),
    crashes: maybe(isUndisturbed ? 0 : 0.04, true),
  })
  const stamp = (): Stamp => ({
    ...behaviour(),
    isSeal: maybe(0.1, true),
    rejects: maybe(0.25, true),
    ...maybe<Stamp>(0.08, { lingersMs: 500, cancelsAfterMs: 400 }, { cancelsAfterMs: 1 }),
    ...maybe<Stamp>(0.25, ...[100, 200, 350, 600].map((cancelsAfterMs) => ({ cancelsAfterMs }))),
  })
  const event = (): Planned => ({ ...behaviour(), key: maybe(0.6, 'a', 'a', 'b', 'c', 'd', 'e') })
  const of = oneOf('jobs', 'jobs', 'events', 'events', 'both')
  // The handlers of the first ones are all short. Only seals that are due together can crowd their kind.
  const short = [...several<Stamp>(4, () => ({ isSeal: true })), ...several(16, () => ({}))]
  const stamps = of === 'events' ? undefined : [...short, ...several(oneOf(12, 24), stamp)]
  const messages = of === 'jobs' ? [] : [...several(20, () => ({})), ...several(oneOf(12, 24), event)]
  const rush: Step = { act: 'send', messages, stamps, joins: maybe(0.4, true) }
  const upset: Step = {
    afterMs: oneOf(100, 200, 300, 500),
    act: isUndisturbed ? 'stop' : oneOf('stop', 'kill'),
    process: 0,
    forMs: oneOf(1, 500),
  }
  const later = usual.steps.filter((step) => !isUndisturbed || (step.act === 'send' && !crashesIn(step))).slice(0, 2)
  const listeners = {
    concurrency: oneOf(1, 2, 4),
    attemptsMax: maybe(0.3, 3),
    handlerTimeoutMs: maybe(isUndisturbed ? 0 : 0.3, 1_000),
    leaseMs: oneOf(1_000, 3_000),
    pollMs: oneOf(100, 400),
    backoff: oneOf(...BACKOFFS),
    batchMax: maybe(0.4, 2, 5, 50),
    withoutBroker: maybe(0.8, true),
  }
  const jobs = {
    ...usual.jobs,
    concurrency: oneOf(1, 2, 3),
    kindConcurrency: oneOf(1, 2),
    leaseMs: oneOf(1_000, 3_000),
    claimsMax: maybe(0.4, 2, 3),
  }
  return plain({
    seed,
    isUndisturbed,
    latencyMs: oneOf(2, 2, 10),
    faultRate: isUndisturbed ? 0 : oneOf(0.02, 0.05, 0.15),
    noticedMs: usual.noticedMs,
    spared: oneOf<readonly Area[]>([], ['relay']),
    twoProcesses: usual.twoProcesses,
    encryption: usual.encryption,
    gaps: usual.gaps,
    relay: { leaseMs: 600, pollMs: 400, backoff: usual.relay.backoff, strictOrder: usual.relay.strictOrder },
    listeners: of === 'jobs' ? undefined : listeners,
    jobs: of === 'events' ? undefined : jobs,
    steps: [rush, ...(maybe(0.6, true) ? [upset] : []), ...later],
  })
}

function crashesIn({ messages, job }: Extract<Step, { act: 'send' }>): boolean {
  return [...messages, job].some((planned) => planned?.crashes)
}
