/** Registers the scenario tables: every case on every adapter, over memory and PostgreSQL, in two parts. */
import { afterAll, beforeAll, describe } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import type { OpenStore } from '../../../tools/conformance/store/harness.ts'
import type { Adapter } from '../../support/http/adapter.ts'
import { ADAPTERS, register, STORES } from '../../support/http/everywhere.ts'
import type { Scenario, World } from './scenarios/stage.ts'

/**
 * `quick`: with the default gate, every case on `node`, and on each other adapter those that depend on it, in memory.
 * `heavy`: the others.
 */
export type Part = 'quick' | 'heavy'

export interface ScenarioTable {
  /** Name of the groups of tests. */
  readonly name: string
  readonly cases: readonly Scenario[]
  /** The cases that depend on how a framework sends answers and sees connections. */
  readonly ofFrameworks: readonly Scenario[]
  readonly gates: readonly World<unknown>['gate'][]
}

/** @param nth - Each adapter takes every nth case, and begins at another one than its neighbour. */
export function registerTable(table: ScenarioTable, part: Part, nth = 1): void {
  for (const [store, harness] of Object.entries(STORES)) {
    // The stores share nothing, so one works while the other waits. The cases of one store share its clock.
    describe.concurrent(`${table.name} on ${store}`, () => {
      let opened: OpenStore<unknown>
      let world: World<unknown>
      beforeAll(async () => {
        opened = await harness.open()
        world = {
          once: createOnce({ store: opened.store }),
          write: (tx, name) => opened.write(tx, name),
          count: (name) => opened.count(name),
          advance: (ms) => opened.advance(ms),
        }
      })
      afterAll(() => opened.close())
      for (const gate of table.gates) {
        const isQuick = (one: Scenario, adapter: Adapter): boolean =>
          gate === undefined && (adapter === ADAPTERS[0] || (store === 'memory' && table.ofFrameworks.includes(one)))
        for (const [first, adapter] of ADAPTERS.entries()) {
          const cases = table.cases.filter(
            (one, at) => isQuick(one, adapter) === (part === 'quick') && (at + first) % nth === 0,
          )
          if (cases.length === 0) continue
          describe(gate === undefined ? adapter.name : `${adapter.name}, gate: ${gate}`, { concurrent: false }, () => {
            for (const one of cases)
              register<World<unknown>>(one, adapter, () => (gate === undefined ? world : { ...world, gate }))
          })
        }
      }
    })
  }
}
