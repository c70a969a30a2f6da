/** Random programs of Mongoose: how they are drawn, and how they run. */
import type { ClientSession } from 'mongoose'
import { fc } from '../../../../support/seeded-fast-check.ts'
import { READS, REFUSED, WRITES } from './calls.ts'
import { GLOBAL_OPTIONS, HOOKS, type Models, SCHEMA_OPTIONS, type Settings } from './shop.ts'

export const ITEMS = ['tea', 'jam', 'oil'] as const
const COMMITS = ['none', 'commit', 'commitThenAbort', 'withTransaction', 'connection'] as const
const ROLLBACKS = ['abort', 'endSession', 'throw'] as const
const CALLS = { ...READS, ...WRITES, ...REFUSED }

type Way = (typeof COMMITS | typeof ROLLBACKS)[number]
type Step =
  | { readonly kind: 'parallel'; readonly calls: readonly string[] }
  | { readonly kind: 'session'; readonly calls: readonly string[]; readonly way: Way }
  | { readonly kind: 'start' }

const some = (calls: object, maxLength: number) =>
  fc.array(fc.constantFrom(...Object.keys(calls)), { minLength: 1, maxLength })
const parallel = (calls: fc.Arbitrary<string[]>) => calls.map((all): Step => ({ kind: 'parallel', calls: all }))
const inSession = (calls: object, ways: readonly Way[]) =>
  fc.tuple(some(calls, 3), fc.constantFrom(...ways)).map(([all, way]): Step => ({ kind: 'session', calls: all, way }))
const step = fc.oneof(
  { weight: 12, arbitrary: parallel(some({ ...READS, ...WRITES }, ITEMS.length)) },
  { weight: 4, arbitrary: inSession({ ...READS, ...WRITES }, COMMITS) },
  { weight: 3, arbitrary: fc.constant<Step>({ kind: 'start' }) },
  { weight: 2, arbitrary: inSession(READS, ROLLBACKS) },
  { weight: 1, arbitrary: inSession(WRITES, ROLLBACKS) },
  { weight: 1, arbitrary: parallel(some(REFUSED, 1)) },
)

export interface Case extends Settings {
  readonly steps: readonly Step[]
  readonly entry: 'route' | 'transaction'
  readonly client: 'usual' | 'tuned'
  readonly throws: boolean
}

export const cases: fc.Arbitrary<Case> = fc.record({
  steps: fc.array(step, { minLength: 1, maxLength: 6 }),
  schema: fc.subarray(Object.keys(SCHEMA_OPTIONS) as (keyof typeof SCHEMA_OPTIONS)[]),
  global: fc.subarray(Object.keys(GLOBAL_OPTIONS)),
  hooks: fc.subarray([...HOOKS]),
  entry: fc.constantFrom('route', 'route', 'transaction'),
  client: fc.constantFrom('usual', 'tuned'),
  throws: fc.constantFrom(false, false, false, false, true),
})

/** Whether the guide's table lets the store refuse the program from this step on. */
export function mayBeRefused(one: Step): boolean {
  if (one.kind === 'start') return false
  const isRollback = one.kind === 'session' && ROLLBACKS.some((way) => way === one.way)
  return one.calls.some((name) => name in REFUSED || (isRollback && name in WRITES))
}

export class Program {
  /** By step. */
  readonly answers: string[][] = []
  readonly #models: Models
  readonly #start: (key: string) => Promise<unknown>
  #ids = 0

  constructor(models: Models, start: (key: string) => Promise<unknown>) {
    this.#models = models
    this.#start = start
  }

  async run(steps: readonly Step[]): Promise<void> {
    for (const one of steps) this.answers.push(await this.#step(one))
  }

  async #step(one: Step): Promise<string[]> {
    if (one.kind === 'start') return [await answerOf(() => this.#start(this.#fresh()).then(Boolean))]
    if (one.kind === 'parallel') return await Promise.all(one.calls.map((name, at) => this.#call(name, at)))
    const answers: string[] = []
    const note = (session: ClientSession) =>
      answers.push(`open: ${session.inTransaction()}, ended: ${session.hasEnded}`)
    const work = async (session: ClientSession) => {
      note(session)
      // A transaction's first command must not run beside another, as those of hooks and `populate` can.
      await this.#models.Address.exists({}).read('primary').session(session)
      for (const name of one.calls) answers.push(await this.#call(name, 0, session))
    }
    const session = await this.#models.Item.startSession()
    note(session)
    answers.push(await answerOf(() => this.#transact(one.way, session, work)))
    note(session)
    await session.endSession()
    note(session)
    return answers
  }

  async #transact(way: Way, session: ClientSession, work: (session: ClientSession) => Promise<void>): Promise<void> {
    const options = { readPreference: 'primary' } as const
    if (way === 'none') await work(session)
    else if (way === 'connection') await this.#models.Item.db.transaction(work, options)
    else if (way === 'withTransaction') await session.withTransaction(work, options)
    else if (way === 'throw')
      await session.withTransaction(() => work(session).then(() => Promise.reject(new RangeError('declined'))), options)
    else {
      session.startTransaction(options)
      await work(session)
      if (way === 'commit' || way === 'commitThenAbort') await session.commitTransaction()
      if (way === 'abort' || way === 'commitThenAbort') await session.abortTransaction()
    }
  }

  #call(name: string, at: number, session?: ClientSession): Promise<string> {
    const options = () => (session === undefined ? {} : { session })
    return answerOf(() => CALLS[name]?.({ ...this.#models, _id: ITEMS[at] ?? '', fresh: this.#fresh(), options }))
  }

  #fresh(): string {
    this.#ids += 1
    return `id-${this.#ids}`
  }
}

async function answerOf(call: () => unknown): Promise<string> {
  try {
    return JSON.stringify((await call()) ?? null)
  } catch (error) {
    const { name, message } = error as Error
    return `${name}: ${message}`
  }
}
