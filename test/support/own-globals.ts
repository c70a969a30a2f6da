/** Before each file of a shared process: undoes what earlier files have left. */
import { expect } from 'vitest'
import { resetWatches } from './watches.ts'

resetWatches({ mayStart: expect.getState().testPath?.endsWith('watchdog.test.ts') === true })

/** `@hono/node-server` replaces these globals in every process it serves in. */
const NAMES = ['Request', 'Response'] as const
const KEPT = Symbol.for('effectively-once.test.globals')

const holder = globalThis as { [KEPT]?: Readonly<Record<string, unknown>> }
holder[KEPT] ??= Object.fromEntries(NAMES.map((name) => [name, globalThis[name]]))
for (const name of NAMES) Object.defineProperty(globalThis, name, { value: holder[KEPT][name] })
