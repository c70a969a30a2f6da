/** The shared setup of the cases with a failing provider. */
import { type EffectOptions, found, notApplied } from '../../../src/index.ts'
import { ACT, type Shop } from '../job/cancel/cancel.cases.ts'

export type Call = EffectOptions<null, string>['call']
type Shown = ReturnType<Shop['once']['admin']['show']>

export const POLL = { timeout: 30_000, interval: 10 } as const
export const SOON = { backoff: { minMs: 10, maxMs: 10 } } as const
export const WAITS = { whenInProgress: 'wait', waitMs: 30_000 } as const

export const answer = (status: number, headers: Record<string, string> = {}): never =>
  new Response('{}', { status, headers }) as never
export const stateOf = (shop: Shop): Shown => shop.once.admin.show(shop.name)

export async function keyOf(shop: Shop): Promise<{ providerKey: string }> {
  return { providerKey: (await shop.steps())[0]?.effect?.providerKey ?? '' }
}

/** A person insists that the call was not applied, and lets the job continue at once. */
export async function deny(shop: Shop): Promise<void> {
  await shop.once.admin.resolve(await keyOf(shop), notApplied(), { ...ACT, againstEvidence: true })
  await shop.once.admin.redrive(shop.name, ACT)
}

/** Delivers the webhook of the charge `event`. */
export async function prove(shop: Shop): Promise<string> {
  return await shop.once.admin.resolve(await keyOf(shop), found('event'), ACT)
}

/** `applied` of each listed call of this order. */
export async function listed(shop: Shop): Promise<boolean[]> {
  const id = (await stateOf(shop))?.id
  return (await shop.once.admin.unaccounted()).filter((call) => call.id === id).map(({ applied }) => applied)
}
