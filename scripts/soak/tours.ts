/**
 * Tours: parents that take turns by tenant, and book their seats through children with `handleBatch`. Some are cancelled.
 * One tenant floods the kind.
 */
import type { KeyedKind, LiveOnce } from '../../src/index.ts'
import { pause } from '../../src/shared/waiting.ts'
import type { Application, Note } from './stores/application.ts'

export interface Tour {
  readonly tenant: string
  readonly id: string
  readonly seats: number
  /** It ends only by a cancel, which comes after its first seat is taken. So a run frees seats, however long its backlog is. */
  readonly waitsForCancel?: boolean
}

export interface AskedTour extends Tour {
  /** `succeeded`, or the code of the rejection. */
  readonly outcome: string | undefined
  readonly isCancelled: boolean
}

interface Kinds<Tx> {
  readonly tour: KeyedKind<Tx, Tour, unknown>
  readonly seat: KeyedKind<Tx, string, unknown>
}

const TENANTS = 20
const SEATS = 12
const FLOOD = { everyKills: 10, tours: 30 }
const CANCELLED = 0.4
const CANCEL_WITHIN_MS = 1_000
const WAITS_FOR_CANCEL_EVERY = 10

const seatsOf = ({ id, seats }: Tour) => Array.from({ length: seats }, (_, n) => `${id}/${n}`)

/** The kinds of parents and of children. Without `note` they only serve to start jobs. */
export function defineTours<Tx>(
  once: Pick<LiveOnce<Tx>, 'define'>,
  options: object = {},
  note?: Application<Tx>['note'],
): Kinds<Tx> {
  const seat = once.define('seat', {
    ...options,
    key: (key: string) => key,
    async handleBatch({ tx, jobs }) {
      for (const { key } of jobs) await note?.(tx, { key, seat: 'taken', among: jobs.length })
    },
  })
  const tour = once.define('tour', {
    ...options,
    key: ({ id }: Tour) => id,
    scope: ({ tenant }) => tenant,
    limit: { perScope: 2 },
    async handler(op, payload) {
      const seats = await op.startChildren('seats', seat, seatsOf(payload), {
        undo: ({ tx }, _value, key) => note?.(tx, { key, seat: 'freed' }),
      })
      await op.waitUntil('booked', () => seat.outcomes(seats), { timeoutMs: 3_600_000, everyMs: 300 })
      if (payload.waitsForCancel === true) await op.sleep('unconfirmed', 3_600_000)
    },
  })
  return { tour, seat }
}

/** The side of the callers. */
export class Travellers {
  readonly asked: Omit<AskedTour, 'outcome'>[] = []
  readonly #running: Promise<void>[] = []
  readonly #kinds: Kinds<unknown>
  readonly #random: () => number
  readonly #givesUp: () => boolean

  constructor(kinds: Kinds<unknown>, random: () => number, givesUp: () => boolean) {
    this.#kinds = kinds
    this.#random = random
    this.#givesUp = givesUp
  }

  /** Starts the tours that belong to one kill. */
  book(kill: number): void {
    const waitsForCancel = kill % WAITS_FOR_CANCEL_EVERY === 0
    const tour = { tenant: `tenant-${kill % TENANTS}`, id: `tour-${kill}`, seats: SEATS, waitsForCancel }
    this.#start(tour, this.#random() < CANCELLED || waitsForCancel)
    for (let n = 0; kill % FLOOD.everyKills === 0 && n < FLOOD.tours; n++)
      this.#start({ tenant: 'flood', id: `flood-${kill}-${n}`, seats: 1 }, false)
  }

  async ended(): Promise<void> {
    await Promise.all(this.#running)
  }

  #start(tour: Tour, isCancelled: boolean): void {
    const afterMs = this.#random() * CANCEL_WITHIN_MS
    const play = async () => {
      await this.#until(() => this.#kinds.tour.add(tour))
      if (!isCancelled) return
      if (tour.waitsForCancel === true) await this.#until(() => this.#firstSeatOf(tour))
      await pause(afterMs)
      await this.#until(() => this.#kinds.tour.cancel({ tenant: tour.tenant, key: tour.id }))
    }
    this.asked.push({ ...tour, isCancelled })
    this.#running.push(play())
  }

  /** Rejects before the tour has started its children. */
  async #firstSeatOf({ id }: Tour): Promise<'taken' | 'busy'> {
    const { seat } = this.#kinds
    return (await seat.outcomes([seat.job(`${id}/0`)])) === undefined ? 'busy' : 'taken'
  }

  /** Repeats a call that is busy or fails, as it does while the database is away. */
  async #until(call: () => Promise<string>): Promise<void> {
    while (!this.#givesUp() && (await call().catch(() => 'busy')) === 'busy') await pause(200)
  }
}

/** Each seat of a booked tour is taken once. A cancelled tour has freed each seat that it took. Pure. */
export function checkTours(tours: readonly AskedTour[], notes: readonly Note[]): string[] {
  const seats = new Map<string, string>()
  for (const { key, seat } of notes) if (seat) seats.set(key, `${seats.get(key) ?? ''} ${seat}`.trim())
  return tours.flatMap((tour) => {
    const { id, outcome, isCancelled } = tour
    if (outcome !== 'succeeded' && !(isCancelled && outcome === 'CANCELLED'))
      return [`I12: tour ${id} is ${outcome ?? 'unfinished'}`]
    const right = outcome === 'succeeded' ? ['taken'] : [undefined, 'taken freed']
    const wrong = seatsOf(tour).filter((key) => !right.includes(seats.get(key)))
    return wrong.map(
      (key) => `I1: tour ${id} is ${outcome}, and its seat ${key} was: ${seats.get(key) ?? 'never taken'}`,
    )
  })
}
