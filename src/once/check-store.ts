/**
 * Checks the store that `createOnce` gets, so that a store of the application fails at the start and not in a later call.
 *
 * @module
 */

import type { InternalParts, Shipped } from '../contracts/store/internal-parts.ts'
import type { PartialStore } from '../contracts/store/partial-store.ts'

type Given = PartialStore<unknown>

/** @throws {TypeError} It is not a store, brings an internal part of its own, or lacks a required member. */
export function checkStore<Tx>(store: PartialStore<Tx>): void {
  if (typeof store !== 'object' || store === null || !store.operations) {
    throw new TypeError('createOnce needs a store, for example postgres(pool)')
  }
  const foreign = foreignParts(store)
  if (foreign.length > 0) {
    throw new TypeError(
      `createOnce: the store "${store.name}" brings its own ${foreign.join(', ')}, which only the stores of this package can have. ` +
        'Remove that from your own store. To wrap a store of this package, spread it, and put a Proxy around the part that you change, which calls its methods on the original',
    )
  }
  const missing = missingMembers(store)
  if (missing.length > 0) throw new TypeError(`createOnce: the store "${store.name}" lacks ${missing.join(', ')}`)
}

function foreignParts(store: Given): string[] {
  const jobs = store.jobs === undefined || isShipped(store.jobs) ? [] : ['jobs']
  if (isShipped(store)) return jobs
  return [...jobs, ...Object.keys(INTERNAL).filter((part) => Reflect.get(store, part) !== undefined)]
}

function isShipped(value: Partial<Shipped> | null): boolean {
  return value?.shippedBy === 'effectively-once'
}

function missingMembers(store: Given): string[] {
  const ofParts = Object.entries(REQUIRED).flatMap(([name, members]) => {
    const part: unknown = Reflect.get(store, name)
    return part === undefined ? [] : absent(part, Object.keys(members)).map((member) => `${name}.${member}`)
  })
  return [...absent(store, ['name', 'migrate', 'check']), ...ofParts]
}

function absent(owner: unknown, members: readonly string[]): string[] {
  return members.filter((member) => Reflect.get(Object(owner), member) === undefined)
}

const INTERNAL: Record<keyof InternalParts, true> = {
  schedules: true,
  inspector: true,
  finder: true,
  callFinder: true,
  checks: true,
  processes: true,
  controls: true,
  repeats: true,
  eraser: true,
  evidence: true,
  bulk: true,
  jobPages: true,
  calls: true,
  contents: true,
  history: true,
  wiper: true,
  lostCommits: true,
  repairs: true,
  moves: true,
  restored: true,
}

/** The compiler keeps the lists below equal to the contract. */
type RequiredMembers<Part> = { [Member in keyof Part as undefined extends Part[Member] ? never : Member]: true }

const REQUIRED: {
  [Name in 'operations' | 'outbox' | 'inbox' | 'progress']: RequiredMembers<NonNullable<Given[Name]>>
} = {
  operations: {
    openGuarded: true,
    lookup: true,
    running: true,
    verifyCommit: true,
    failureOf: true,
    purge: true,
    overdueMs: true,
  },
  outbox: {
    notifier: true,
    lanes: true,
    acquire: true,
    renew: true,
    release: true,
    askForLane: true,
    read: true,
    settle: true,
    settleAndRead: true,
    stoppedKeys: true,
    park: true,
    parkBehind: true,
    due: true,
    settleParked: true,
    quarantine: true,
    claimAlone: true,
    unclaimAlone: true,
    pending: true,
    quarantined: true,
    redrive: true,
    discard: true,
    adoptCluster: true,
    purgeHistory: true,
    overdueHistoryMs: true,
  },
  inbox: {
    failureOf: true,
    openGuarded: true,
    lookup: true,
    firstContent: true,
    readResult: true,
    claimDelivery: true,
    wait: true,
    claimDue: true,
    claimSuspect: true,
    renew: true,
    postpone: true,
    release: true,
    discard: true,
    quarantineClaimed: true,
    quarantine: true,
    redrive: true,
    discardQuarantined: true,
    hasten: true,
    listWaiting: true,
    listQuarantine: true,
    readQuarantined: true,
    purgeMarks: true,
    purgedUntilMs: true,
    overdueMarksMs: true,
  },
  progress: { read: true, advanceIn: true, schedules: true },
}
