/**
 * Other kind: a cancel or a signal has missed an unfinished job, because that is stored under another kind, as after a rename.
 *
 * @module
 */

import { controlName } from '../../contracts/store/rules/job-limits.ts'
import { detached } from '../../shared/detach-async-context.ts'
import type { Engine } from '../operation/engine.ts'
import { identify, scopeParts } from '../operation/identity.ts'
import { definedKind } from './kind.ts'
import type { JobName } from './naming.ts'
import { definitionsOf } from './worker/definitions.ts'

/** `notFound` is a usual answer, so it may cost only a few reads. */
const FORMER_KINDS_MAX = 10
const CACHE_MS = 60_000

const orphans = new WeakMap<object, { readonly untilMs: number; readonly kinds: Promise<readonly string[]> }>()

/** Never rejects. Do not await it in a transaction, which may hold the last connection. */
export function reportOtherKind<Tx>(engine: Engine<Tx>, kind: string, job: JobName): Promise<void> {
  return detached(() => look(engine, kind, job)).catch(() => {})
}

async function look(engine: Engine<unknown>, kind: string, { scope, key }: JobName): Promise<void> {
  const parts = scopeParts(scope)
  // The scope of `add` ends with the kind's name, so a rename gives the job another id too.
  const formers = parts.at(-1) === kind ? await formerKinds(engine, kind) : []
  for (const one of [parts, ...formers.map((name) => parts.with(-1, name))]) {
    const { id } = identify(one, key)
    const other = (await engine.store.jobs.find(id))?.kind
    if (typeof other !== 'string' || controlName(other) === kind) continue
    const cause = `A cancel or signal of "${kind}" has missed job ${id}, which is of the kind "${other}" and goes on`
    const next =
      "A kind's name is stored with its jobs. After a rename, call both kinds until the former jobs have ended"
    return engine.reporter.failed('job-of-other-kind', `${cause}. ${next}`, `${kind} ${other}`, { operationId: id })
  }
}

/** Two kinds often have the same keys. So only those count that have this kind's handler, or that no process has. */
async function formerKinds(engine: Engine<unknown>, kind: string): Promise<string[]> {
  const { kinds } = definitionsOf(engine)
  const handlersOf = (name: string) => {
    const definition = kinds.get(name)
    return definition?.route === undefined && definition ? [...definedKind(definition.kind()).handlers.values()] : []
  }
  const own = handlersOf(kind)
  const twins = [...kinds.keys()].filter((name) => name !== kind && handlersOf(name).some((one) => own.includes(one)))
  const undefinedHere = (await kindsWithoutWorker(engine)).filter((name) => !kinds.has(name))
  return [...twins, ...undefinedHere].slice(0, FORMER_KINDS_MAX)
}

function kindsWithoutWorker({ store }: Engine<unknown>): Promise<readonly string[]> {
  const cached = orphans.get(store)
  if (cached !== undefined && performance.now() < cached.untilMs) return cached.kinds
  const kinds = import('./worker/stranded-jobs.ts').then((code) => code.kindsWithoutWorker(store)).catch(() => [])
  orphans.set(store, { untilMs: performance.now() + CACHE_MS, kinds })
  return kinds
}
