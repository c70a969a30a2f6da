/**
 * Subject names: the head of a dialog, which says what its act is about.
 *
 * @module
 */

import type { LiveAdmin } from '../../../src/admin/admin-type.ts'
import { labelOf, type OrderMoney } from '../../../src/admin/order-money.ts'
import { UUID } from '../../../src/admin/reference.ts'
import type { Act, Preview } from '../protocol.ts'
import type { Seen } from './subject-version.ts'
import { targetOf } from './undoing.ts'

type Names = Preview['subject']

/** A pause has none, because its title names it. */
export async function subjectNames(
  admin: LiveAdmin,
  act: Act,
  seen: Seen,
  money: readonly OrderMoney[],
): Promise<Names> {
  const { operation, held, earlier } = seen
  const undone = act.act === 'undo' ? targetOf(act.of) : undefined
  if (held !== undefined && 'consumer' in held) {
    const { topic, type, consumer, messageId, id } = held
    return { Topic: topic, Type: type === topic ? undefined : type, Consumer: consumer, Message: messageId, Entry: id }
  }
  if (held !== undefined) return { Topic: held.topic, Event: held.id }
  if ('box' in act) return { [act.box === 'inbox' ? 'Entry' : 'Event']: act.id }
  if (undone?.box === 'outbox') return { Event: undone.subject }
  // The subject in the audit log is `CONSUMER/MARK` or `OPERATION/CALL`.
  const [, owner, part] = /^(.*?)\/(.*)$/s.exec(earlier?.subject ?? '') ?? []
  if (undone?.box === 'inbox') return { Consumer: owner, Message: earlier?.messageId, Entry: undone.subject }
  const id = operation?.id ?? (UUID.test(owner ?? '') ? owner : undefined)
  const [named] = id === undefined ? [] : await admin.subjects([id])
  const orders = operation === undefined && id !== undefined ? await admin.money([id]) : money
  const scope = operation?.scope ?? named?.scope
  return {
    Kind: named?.kind ?? operation?.refused?.kind ?? undefined,
    Scope: scope && (JSON.parse(scope) as string[]).join(' / '),
    Key: operation?.key ?? named?.key,
    'Event type': named?.eventType,
    Order: labelOf(orders, id ?? '') || undefined,
    Call: 'effect' in act ? act.effect : part,
    Signal: act.act === 'signal' ? act.name : undefined,
    'Provider key': act.act === 'account' ? act.providerKey : undone?.verb === 'account' ? undone.subject : undefined,
    Id: id,
  }
}
