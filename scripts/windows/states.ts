/**
 * States: finds the states in which the process of a path can die, from several runs without faults.
 *
 * A window here is one state of the database, the broker and the senders. All kills between two changes leave the same
 * state, so they are one window. It is tried at both ends: right after the change that opens it, with the answer
 * withheld, and before the step that closes it is sent.
 *
 * The drill (tools/drill/run/find-windows.ts) places a fault at the nth statement of one trace. Our relays and
 * workers poll, so this file counts changes of rows instead: an empty poll moves no window. A change that only a
 * minority of runs makes, such as a renewal on a slow machine, depends on timing and neither opens nor closes a window.
 */
import { type Boundary, boundaryText } from '../../tools/drill/run/boundary.ts'
import { changeOf, type Moment } from './moment.ts'

/** The event that opens a window: the first step, the nth change of a name, or the final answer to a delivery. */
export type Landmark =
  | { readonly kind: 'beginning' }
  | { readonly kind: 'change'; readonly change: string; readonly nth: number }
  | { readonly kind: 'answered'; readonly answered: number }

export interface Death {
  readonly name: string
  readonly since: Landmark
  /** Kill before the first step of this name since the landmark. Undefined: kill right after the change itself. */
  readonly before?: string | undefined
}

export interface PathWindow {
  /** Named after the event that opens it. */
  readonly name: string
  /** The two changes around it; the same in every run that has it. */
  readonly place: string
  /**
   * All changes so far, and the next one. Windows of several paths count as one if they agree in this.
   */
  readonly between: string
  /** One death, or one at each end. */
  readonly deaths: readonly Death[]
}

/**
 * A step may change the same tables many times, such as a renewal or the next of many messages. The state after the
 * third time is treated as that after the second.
 */
const ROUNDS = 2

/** The windows and deaths that most of these runs have, named as in the first run that has them. */
export function windowsIn(runs: readonly (readonly Moment[])[]): readonly PathWindow[] {
  const usual = usualChanges(runs)
  const all = runs.flatMap((moments) => statesOf(moments, usual))
  const inMost = (one: Death): boolean =>
    2 * all.filter(({ deaths }) => deaths.some((death) => isSame(death, one))).length > runs.length
  const found = new Map<string, PathWindow>()
  for (const window of all) {
    const known = found.get(window.place) ?? { ...window, deaths: [] }
    const more = window.deaths.filter((one) => inMost(one) && !known.deaths.some((death) => isSame(death, one)))
    found.set(window.place, { ...known, deaths: [...known.deaths, ...more] })
  }
  return [...found.values()].filter(({ deaths }) => deaths.length > 0)
}

/** Whether a run without a kill passed the place of `death`. @param among - The runs in which the death was found. */
export function has(moments: readonly Moment[], death: Death, among: readonly (readonly Moment[])[]): boolean {
  return statesOf(moments, usualChanges(among)).some(({ deaths }) => deaths.some((one) => isSame(one, death)))
}

const isSame = (a: Death, b: Death): boolean => a.before === b.before && landmarkText(a.since) === landmarkText(b.since)

/** How often most runs make each change at least. */
function usualChanges(runs: readonly (readonly Moment[])[]): ReadonlyMap<string, number> {
  const ofRuns = runs.map((moments) => {
    const times = new Map<string, number>()
    for (const change of moments.map(changeOf)) {
      if (change !== undefined) times.set(change, (times.get(change) ?? 0) + 1)
    }
    return times
  })
  const changes = new Set(ofRuns.flatMap((times) => [...times.keys()]))
  const middle = Math.floor(runs.length / 2)
  const usual = (change: string): number =>
    ofRuns.map((times) => times.get(change) ?? 0).toSorted((a, b) => b - a)[middle] ?? 0
  return new Map([...changes].map((change) => [change, usual(change)]))
}

function statesOf(moments: readonly Moment[], usual: ReadonlyMap<string, number>): readonly PathWindow[] {
  const known = new Set<string>()
  const rounds = new Map<string, number>()
  const times = new Map<string, number>()
  const found: PathWindow[] = []
  const history: string[] = []
  let digest = 'as it was'
  let sent = 0
  let answered = 0
  let since: Landmark = { kind: 'beginning' }
  let name = 'from the beginning'
  let atStart: Death | undefined
  /** Steps that were begun since the window began. */
  let begun = new Map<Boundary, Moment>()

  const close = (next: string, ended?: Boundary): void => {
    const state = `${digest} ${sent} ${answered}`
    const round = (rounds.get(roundOf(since)) ?? 0) + 1
    rounds.set(roundOf(since), round)
    const [first] = begun.values()
    const last = ended && begun.get(ended)
    const deaths = [atStart ?? (first && deathBefore(first, since)), last && deathBefore(last, since)].filter(
      (death) => death !== undefined,
    )
    if (!known.has(state) && round <= ROUNDS && deaths.length > 0) {
      found.push({
        name,
        place: `${landmarkText(since)} | ${next}`,
        between: [...history, `| ${next}`].join(', '),
        deaths: [...new Map(deaths.map((death) => [death.name, death])).values()],
      })
    }
    known.add(state)
    begun = new Map()
  }
  for (const moment of moments) {
    const { boundary, side, snapshot } = moment
    if (side === 'before') {
      begun.set(boundary, moment)
      continue
    }
    const change = changeOf(moment)
    if (change === undefined) continue
    const nth = (times.get(change) ?? 0) + 1
    times.set(change, nth)
    if (nth > (usual.get(change) ?? 0)) continue
    if (boundary.toldBefore > answered) {
      // A sender that has its final answer does not retry, so this is a new state.
      const late = [...begun].filter(([{ toldBefore }]) => toldBefore > answered)
      close('answered')
      history.push('answered')
      answered = boundary.toldBefore
      since = { kind: 'answered', answered }
      name = `answered, before ${boundaryText(boundary)}`
      atStart = undefined
      begun = new Map(late)
    }
    close(change, boundary)
    history.push(change)
    digest = snapshot?.digest ?? digest
    sent += boundary.kind === 'sql' ? 0 : 1
    answered = Math.max(answered, boundary.toldAfter ?? answered)
    since = { kind: 'change', change, nth }
    name = `after ${boundaryText(boundary)}`
    atStart = { name: `kill after ${boundaryText(boundary)}`, since }
  }
  close('nothing')
  return found
}

const deathBefore = ({ boundary, step }: Moment, since: Landmark): Death => ({
  name: `kill before ${boundaryText(boundary)}`,
  since,
  before: step,
})

function landmarkText(landmark: Landmark): string {
  if (landmark.kind === 'change') return `${landmark.change} ${landmark.nth}`
  return landmark.kind === 'answered' ? `answered ${landmark.answered}` : 'beginning'
}

/** The same for every repetition of a change; see ROUNDS. */
const roundOf = (landmark: Landmark): string => (landmark.kind === 'change' ? landmark.change : landmarkText(landmark))

/** Follows a run to the place of one death. */
export class Trigger {
  readonly #death: Death
  readonly #times = new Map<string, number>()
  #since: boolean

  constructor(death: Death) {
    this.#death = death
    this.#since = death.since.kind === 'beginning'
  }

  /** Whether the process must die at this moment. Call it with every moment, in order. */
  firesAt(moment: Moment): boolean {
    const { since, before } = this.#death
    const { boundary, side } = moment
    if (since.kind === 'answered' && boundary.toldBefore >= since.answered) this.#since = true
    if (side === 'before') return this.#since && before === moment.step
    const change = changeOf(moment)
    if (change === undefined) return false
    const nth = (this.#times.get(change) ?? 0) + 1
    this.#times.set(change, nth)
    if (since.kind !== 'change' || since.change !== change || since.nth !== nth) return false
    this.#since = true
    return before === undefined
  }
}
