/**
 * The flows of `once.admin.pause` and `resume`.
 *
 * @module
 */

import type { Store } from '../../../contracts/store/store.ts'
import { storeLack } from '../../../shared/store-lack.ts'
import { consumerOf } from '../../listener/subscriptions.ts'
import type { Engine } from '../../operation/engine.ts'
import { type ActOptions, checkAct } from '../act.ts'

export type PauseReference = { readonly kind: string } | { readonly listener: string } | { readonly consumer: string }

export interface PauseOptions extends ActOptions {
  /** Milliseconds after which the pause ends by itself. Default: it lasts until `resume`. */
  readonly forMs?: number | undefined
}

export async function pause<Tx>(
  { store }: Engine<Tx>,
  reference: PauseReference,
  options: PauseOptions,
): Promise<'paused'> {
  checkAct(options)
  const { actor, reason, forMs } = options
  const act = `${Object.keys(reference)[0]}.pause`
  await (await controlsOf(store)).pause(targetOf(reference), forMs, { act, actor, reason })
  return 'paused'
}

export async function resume<Tx>(
  { store }: Engine<Tx>,
  reference: PauseReference,
  options: ActOptions,
): Promise<'resumed' | 'notPaused'> {
  checkAct(options)
  const { actor, reason } = options
  const act = `${Object.keys(reference)[0]}.resume`
  return (await (await controlsOf(store)).resume(targetOf(reference), { act, actor, reason })) ? 'resumed' : 'notPaused'
}

function targetOf(reference: PauseReference) {
  if ('kind' in reference) return { part: 'kind', name: reference.kind } as const
  if ('consumer' in reference) return { part: 'consumer', name: reference.consumer } as const
  return { part: 'consumer', name: consumerOf(reference.listener) } as const
}

function controlsOf<Tx>(store: Store<Tx>) {
  if (store.controls === undefined) throw storeLack(new TypeError(`The store "${store.name}" cannot pause`))
  return store.controls()
}
