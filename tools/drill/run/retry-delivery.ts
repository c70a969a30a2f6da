/**
 * Repeats one delivery, as clients, brokers and runners do, until it has a final answer.
 *
 * @module
 */

import { pause } from '../../../src/shared/waiting.ts'
import { messageOf } from '../../text/error-message.ts'
import type { Delivery, MessageDelivery } from '../file/format.ts'
import { isMessage } from '../file/validate.ts'
import type { Attempt } from './attempt.ts'
import type { Ended } from './judge.ts'
import { type Actor, LOOK_MS, type Run } from './run.ts'

const RETRY_MS = { first: 25, max: 400 }
/** How long a queue must stay empty: the broker requeues the messages of a dead consumer a moment later. */
const EMPTY_MS = { acknowledged: 40, otherwise: 500 }

/** Delivers until the delivery has settled or the run is given up, and records its end. */
export async function deliver(run: Run, delivery: Delivery): Promise<void> {
  run.delivering = delivery
  run.stall.begin()
  run.ended.push(isMessage(delivery) ? await untilAcknowledged(run, delivery) : await untilSettled(run, delivery))
}

/**
 * Sends a request or a job until its answer is final. It retries earlier than Retry-After asks, which is harder on the
 * handler and keeps the run short.
 *
 * @param to - The process to send to as long as it lives; default the latest.
 * @param onAgain - Called after each failed attempt.
 */
export async function untilSettled(
  run: Run,
  delivery: Delivery,
  to?: Actor,
  onAgain: () => void = () => {},
): Promise<Ended> {
  const { stall } = run
  const number = run.drill.deliveries.indexOf(delivery)
  const usualEnd = run.baseline.end(number)
  let delayMs = RETRY_MS.first
  let before: Attempt | undefined
  let conflictAt: number | undefined
  for (;;) {
    const beganAt = stall.now
    let result = await attemptAt(run, to, delivery)
    if (result.kind === 'done') return { delivery: number, kind: 'done', answer: result.answer, reason: '' }
    if (result.kind === 'refused') return refused(number, result.answer)
    // The same 409 came without any fault, so it is a refusal and not a conflict with another attempt.
    if (result.conflict !== undefined && usualEnd?.kind === 'refused' && usualEnd.answer === result.conflict) {
      run.countAnswer()
      return refused(number, result.conflict)
    }
    onAgain()
    // An attempt that was cut off would have got the same answer as the previous one.
    if (run.givenUp.aborted && before?.kind === 'again') result = before
    before = result
    const { afterMs = 0, conflict, reason } = result
    if (afterMs > stall.settleMs) return { delivery: number, kind: 'pending', reason }
    stall.attemptFailed(beganAt)
    conflictAt = conflict === undefined ? undefined : (conflictAt ?? beganAt)
    if (stall.isStalled) {
      if (conflict === undefined) return { delivery: number, kind: 'unsettled', reason }
      // Every lease has expired, so no other attempt is running and the 409 is final.
      return { ...refused(number, conflict), vainMs: stall.now - (conflictAt ?? beganAt) }
    }
    await pause(delayMs, run.givenUp)
    delayMs = Math.min(2 * delayMs, RETRY_MS.max)
  }
}

const refused = (delivery: number, answer: string): Ended => ({ delivery, kind: 'refused', answer, reason: answer })

async function attemptAt(run: Run, to: Actor | undefined, delivery: Delivery): Promise<Attempt> {
  try {
    return await run.attempt(to?.process.alive === true ? to : await run.current(), delivery)
  } catch (error) {
    return { kind: 'again', reason: messageOf(error) }
  }
}

/** Publishes a message once and waits until its queue is empty and all is acknowledged. */
async function untilAcknowledged(run: Run, delivery: MessageDelivery): Promise<Ended> {
  const { stall, drill, sandbox } = run
  const { vhost } = sandbox
  if (vhost === undefined) throw new TypeError('a message needs a broker')
  const number = drill.deliveries.indexOf(delivery)
  let reason = 'it is not acknowledged'
  let emptySince: number | undefined
  let consumer: { readonly actor: Actor; readonly sinceAt: number } | undefined
  run.note(0, `a message is published to ${delivery.queue}`, { kind: 'delivery', delivery: number })
  await vhost.publish(delivery)
  while (!stall.isStalled) {
    const beganAt = stall.now
    try {
      const actor = await run.current()
      // A consumer that died with the message counts as a failed attempt.
      if (consumer !== undefined && consumer.actor !== actor) stall.attemptFailed(consumer.sinceAt)
      if (consumer?.actor !== actor) consumer = { actor, sinceAt: beganAt }
    } catch (error) {
      reason = messageOf(error)
      stall.attemptFailed(beganAt)
    }
    const gateways = run.actors.map(({ process: { gateway, alive } }) => ({ gateway, alive }))
    const held = gateways.reduce((sum, { gateway, alive }) => sum + (alive ? gateway.unsettled : 0), 0)
    const acknowledged = gateways.reduce((sum, { gateway }) => sum + gateway.acknowledged, 0)
    const empty = gateways.some(({ alive }) => alive) && held === 0 && (await vhost.ready(delivery.queue)) === 0
    emptySince = empty ? (emptySince ?? performance.now()) : undefined
    const enoughMs = acknowledged >= vhost.published ? EMPTY_MS.acknowledged : EMPTY_MS.otherwise
    if (emptySince !== undefined && performance.now() - emptySince >= enoughMs) {
      run.countAnswer()
      return { delivery: number, kind: 'done', reason: '' }
    }
    await pause(LOOK_MS)
  }
  return { delivery: number, kind: 'unsettled', reason }
}
