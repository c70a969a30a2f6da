/** A colleague pauses the kind of an order, between two rounds or during a call. The pause ends by itself, or by the list's advice. */
import type { LiveAdmin } from '../../../src/index.ts'
import type { Order } from './order.ts'
import { ACT, ROUND_MS, type World } from './world.ts'

const MOMENTS = ['round 0', 'round 1', 'round 2', 'call 1']
const COLLEAGUE = { actor: 'bob', reason: 'the provider looks unwell' }

export async function pauseKind(world: World, admin: LiveAdmin, order: Order, moment: string): Promise<void> {
  const kind = order.shape
  if (world.isCalm || world.pauses.has(kind) || order.pick('pause at', MOMENTS) !== moment) return
  const isTimed = order.pick('pause ends by itself', [true, false])
  world.pauses.set(kind, { order, round: world.round, isTimed })
  await admin.pause({ kind }, { ...COLLEAGUE, ...(isTimed && { forMs: 1.75 * ROUND_MS }) })
  order.note(moment.startsWith('call') ? 'pause during a call' : 'pause')
}

/** At the end of a round. Each pause lasts for the rest of its own round, and for the next one. */
export async function endPauses(world: World, admin: LiveAdmin): Promise<void> {
  if (world.pauses.size === 0) return
  const { findings = [], advice = [] } = await admin.standstills({ of: 'operations', stillMs: 0 })
  const isAdvised = advice.some(({ commands }) => commands.some((line) => line.includes(' resume ')))
  for (const [kind, { order, round, isTimed }] of world.pauses) {
    const listed = findings.find(({ pause }) => pause?.name === kind)?.pause
    if (listed?.actor !== COLLEAGUE.actor || listed.ageMs < (world.round - round) * ROUND_MS) {
      order.faults.add('its pause is not listed with actor and age')
    }
    if (round === world.round) continue
    world.pauses.delete(kind)
    if (isTimed) order.note('pause runs out')
    else if (isAdvised) order.note('resume', await admin.resume({ kind }, ACT))
  }
}
