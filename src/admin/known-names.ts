/**
 * Known names: tells a mistyped name of a kind, listener or consumer from a real one, as far as traces allow.
 *
 * @module
 */

import { readSubscriptions } from '../domain/listener/subscriptions.ts'
import type { Engine } from '../domain/operation/engine.ts'
import { formerRows } from '../domain/process/read.ts'
import { type Pausable, pausableOf } from '../domain/standstill/pauses.ts'

const NAMES_MAX = 20

/**
 * The kinds, listeners and consumers that have left a trace. Nothing registers them, so a real one may be missing. A source that
 * cannot be read is left out, so that it cannot fail the act.
 */
export async function knownNames(engine: Engine<unknown>, part: Pausable['part']): Promise<string[]> {
  const { store, horizons, registry } = engine
  // `once.inbox` is reported without a state, and does not obey.
  const reported = async (as: string) =>
    (await formerRows(store)).flatMap(({ parts }) =>
      parts.filter((one) => one.part === as && (as === 'worker' || one.state)),
    )
  const sources: Record<typeof part, (() => Promise<readonly { readonly name: string }[] | undefined>)[]> = {
    kind: [
      async () =>
        [...horizons.stated.values()].map(({ entryPoint }) => ({ name: /^Job "(.+)"$/.exec(entryPoint)?.[1] ?? '' })),
      async () => (await (await store.jobPages?.())?.queues())?.queues.map(({ kind }) => ({ name: kind })),
      async () =>
        (await store.jobs.list({ states: ['unknown'], limit: 100 })).map(({ kind }) => ({ name: kind ?? '' })),
      () => reported('worker'),
    ],
    listener: [async () => (await readSubscriptions(engine)).stored?.listeners],
    consumer: [async () => registry.parts.filter(({ kind }) => kind === 'consumer'), () => reported('consumer')],
  }
  const found = await Promise.all(sources[part].map((read) => read().catch(() => undefined)))
  const names = found.flatMap((all = []) => all.map(({ name }) => pausableOf({ part, name }).name))
  return [...new Set(names)].filter((name) => name !== '').sort()
}

export function listed(names: readonly string[]): string {
  return (names.slice(0, NAMES_MAX).join(', ') || 'none') + (names.length > NAMES_MAX ? ' and more' : '')
}
