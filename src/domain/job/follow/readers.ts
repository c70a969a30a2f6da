/**
 * The methods of a kind that only read its jobs. Their code is loaded at first use.
 *
 * @module
 */

import { Lazy } from '../../../shared/lazy.ts'
import type { Engine } from '../../operation/engine.ts'
import type { Naming } from '../naming/naming.ts'
import type { LeaseSettings } from '../options.ts'
import type { Readers } from './readers-type.ts'

const outcomes = /* @__PURE__ */ new Lazy(() => import('../wait/outcomes.ts'))
const following = /* @__PURE__ */ new Lazy(() => import('./kind-method.ts'))
const status = /* @__PURE__ */ new Lazy(() => import('./status.ts'))

export function readersOf<Tx, Result>(engine: Engine<Tx>, settings: LeaseSettings, naming: Naming): Readers<Result> {
  return {
    outcomes: async (jobs) => await (await outcomes.get()).outcomesOf(engine, settings, naming, jobs),
    status: async (job) => await (await status.get()).statusOf<Tx, Result>(engine, settings, naming, job),
    async *follow(job, options) {
      yield* (await following.get()).followJob<Tx, Result>(engine, settings, naming, job, options)
    },
  }
}
