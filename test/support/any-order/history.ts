/** The history of a case: the facts that handlers have committed, and everything that the broker and the provider have seen. */
import type { OutgoingMessage } from '../../../src/contracts/broker/contract.ts'
import type { Outbox } from '../../../src/domain/outbox/buffer.ts'
import type { OnceEvent } from '../../../src/index.ts'
import type { MemoryStore, MemoryTx } from '../../../tools/memory/store/index.ts'
import type { Planned, Stamp } from './case.ts'
import type { Path } from './paths.ts'

/** The payload of a message. `number` is new in each attempt of its transaction. */
export interface Body extends Planned {
  readonly number: number
}

export type Fact =
  | { readonly kind: 'operation'; readonly key: string }
  | { readonly kind: 'added'; readonly body: Body }
  | { readonly kind: 'applied'; readonly by: string; readonly body: Body }
  | { readonly kind: 'started'; readonly job: string }
  | { readonly kind: 'step'; readonly job: string; readonly step: string }
  | { readonly kind: 'stamp'; readonly job: string; readonly step: string }

/** One start of the handler of a job or of the listener. */
interface Start {
  readonly attempt: number
  /** The claims until then, without those that were given back. */
  readonly claims: number
  readonly fence: bigint | undefined
}

/** One call of `publish`. Its instants come from `History.next`. */
export interface Publication {
  readonly message: OutgoingMessage
  readonly sentAt: number
  answeredAt: number
  isConfirmed?: boolean
  /** Set if the broker got the message and did not take it. */
  refusal?: 'refused' | 'returned' | 'invalid' | 'swallowed'
}

export const AUDIT = 'listener:audit'
export const eventOf = (number: number): string => `m${number}`
export const idOf = (number: number): string => `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`
export const numberOf = (id: string | undefined): number => Number(id?.slice(-12))

export class History {
  readonly publications: Publication[] = []
  /** The publications that reached the queue, in its order. */
  readonly queued: Publication[] = []
  /** Calls that the provider has carried out. */
  readonly calls: { readonly job: string; readonly key: string; readonly request: number }[] = []
  /** Keys of operations whose caller got an outcome. */
  readonly confirmed: string[] = []
  /** Messages that an inbox has called applied or a duplicate, each with the facts that were committed by then. */
  readonly receipts: { readonly number: number; readonly facts: Extract<Fact, { kind: 'applied' }>[] }[] = []
  /** Messages that the operator took out of a quarantine, as `outbox 7` or `billing 7`. */
  readonly redriven: Set<string> = new Set()
  /** The answer to the cancel of each trip. */
  readonly cancels: Map<string, string> = new Map()
  /** The stamps that their caller knows to be stored, by their key. */
  readonly stamps: Map<string, Stamp & { readonly id: string }> = new Map()
  readonly stampCancels: Map<string, string> = new Map()
  /** Stamps whose compensation has begun. */
  readonly compensations: Set<string> = new Set()
  /** The state of each job that has an outcome, by its id. */
  readonly outcomes: Map<string, string> = new Map()
  /** By the id of the job, or by `eventOf`. */
  readonly starts: Map<string, Start[]> = new Map()
  /** What workers have said about jobs that they had prefetched, and how often the handler had started by then. */
  readonly settlements: { readonly id: string; readonly hasBegun: boolean; readonly starts: number }[] = []
  /** Moments at which a kind ran more jobs than its `concurrency`. */
  readonly crowded: string[] = []
  /** What the subscribers of all processes have got. */
  readonly events: OnceEvent[] = []
  /** By job: the fences of the claims that followed an ended lease. */
  readonly takeovers: Map<string, bigint[]> = new Map()
  hasCrashed = false
  readonly reached: Set<Path> = new Set()
  /** Jobs that wait for a proof. */
  readonly unknown: Set<string> = new Set()
  /** Errors that the application had no reason to expect. */
  readonly surprises: string[] = []
  readonly #store: MemoryStore
  readonly #claims = new Map<string, number>()
  #instants = 0
  #messages = 0

  constructor(store: MemoryStore) {
    this.#store = store
  }

  /** A number that is greater than all before. */
  next(): number {
    this.#instants += 1
    return this.#instants
  }

  reach(path: Path): void {
    this.reached.add(path)
  }

  claimed(subject: string): void {
    this.#claims.set(subject, (this.#claims.get(subject) ?? 0) + 1)
  }

  givenBack(subject: string): void {
    this.#claims.set(subject, (this.#claims.get(subject) ?? 0) - 1)
  }

  started(subject: string, attempt: number, fence?: bigint): void {
    this.starts.set(subject, [...this.startsOf(subject), { attempt, fence, claims: this.claimsOf(subject) }])
  }

  claimsOf(subject: string): number {
    return this.#claims.get(subject) ?? 0
  }

  startsOf(subject: string): readonly Start[] {
    return this.starts.get(subject) ?? []
  }

  /** Each fact has a name of its own, so one that is committed twice appears twice. */
  write(tx: MemoryTx, fact: Fact): void {
    tx.put(`fact ${this.next()}`, fact)
  }

  async add({ tx, outbox }: { readonly tx: MemoryTx; readonly outbox: Outbox }, planned: Planned): Promise<void> {
    this.#messages += 1
    const body = { ...planned, number: this.#messages }
    const { topic = 'order', key: orderingKey, delivery } = planned
    this.write(tx, { kind: 'added', body })
    await outbox.add({ id: idOf(body.number), topic, orderingKey, delivery, payload: body })
  }

  /** The committed facts of one kind, in the order of their commits. */
  facts<Kind extends Fact['kind']>(kind: Kind): Extract<Fact, { kind: Kind }>[] {
    const all = [...this.#store.database.data.values()] as Fact[]
    return all.filter((fact): fact is Extract<Fact, { kind: Kind }> => fact.kind === kind)
  }
}
