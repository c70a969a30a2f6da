/** Statements: the calls that the providers have applied in the window of a restore, and which of them `compare` names. */
import type { FakeProvider } from '../../../tools/testing/provider/index.ts'
import type { Cluster } from './cluster.ts'
import type { Compared } from './judge.ts'
import type { ProviderName } from './work.ts'

interface Statement {
  readonly effect: string
  readonly fromMs: number
  readonly toMs: number
  readonly applied: ReturnType<FakeProvider['effects']>
}

export class Statements {
  readonly #providers: Readonly<Record<ProviderName, FakeProvider>>
  readonly #all: Statement[] = []

  constructor(providers: Readonly<Record<ProviderName, FakeProvider>>) {
    this.#providers = providers
  }

  get references(): readonly string[] {
    return this.#all.flatMap(({ applied }) => applied.map(({ reference = '' }) => reference))
  }

  /** Exports the calls that are applied while `restore` runs. By their count, because the clock of a provider stands still. */
  async during<T>(restore: () => Promise<T>): Promise<T> {
    const fromMs = Date.now()
    const before = Object.entries(this.#providers).map(([effect, one]) => ({
      effect,
      one,
      count: one.effects().length,
    }))
    const result = await restore()
    for (const { effect, one, count } of before)
      this.#all.push({ effect, fromMs, toMs: Date.now(), applied: one.effects().slice(count) })
    return result
  }

  /** Step 7 of the runbook. */
  async compare(cluster: Cluster): Promise<Compared> {
    const marks = await cluster.marks(0)
    const rows: Compared['rows'][number][] = []
    for (const { applied, ...options } of this.#all) {
      const statement = applied.map(({ id }) => ({ id, atMs: options.fromMs }))
      const { differences } = await cluster.admin().compare(statement, options)
      // A child that has found its own payment is listed too, but with its call.
      const named = new Set(differences.flatMap(({ call, row }) => (call === null ? row?.id : [])))
      rows.push(...applied.map(({ id, reference = '' }) => ({ reference, isNamed: named.has(id) })))
    }
    return { rows, marks }
  }
}
