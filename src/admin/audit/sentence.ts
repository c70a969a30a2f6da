/**
 * An entry of the audit log in plain words.
 *
 * @module
 */

import type { AuditEntry } from '../../contracts/store/admin/inspector.ts'
import { finisherOf } from '../../domain/operation/unfinished-request-data.ts'
import { age } from '../age-text.ts'

const DEEDS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    'operation.resolve': 'set the outcome of the operation',
    'operation.redrive': 'redrove the operation',
    'operation.acceptChanged': 'accepted the changed requests of the operation',
    'operation.rerun': 'gave the refused job a new run',
    'operation.close': 'closed the refused job',
    'operation.finish': 'gave the operation to a job',
    'operation.cancel': 'cancelled the operation',
    'operation.signal': 'sent the job a signal',
    'operation.erase': 'erased the data of operations',
    'operation.read': 'read the data of the operation',
    'effect.resolve': 'set the result of the call',
    'effect.withhold': 'forbade a repeat of the call',
    'effect.confirm': 'confirmed the result of the call',
    'effect.unaccounted': 'proved an additional call',
    'effect.account': 'accounted for the additional call',
    'effect.account.undo': 'took back the accounting, so the call is listed again',
    'effect.accountRows.undo': "took back the accounting for a statement's rows",
    'effect.accountRows': "accounted for a statement's rows of the call",
    'outbox.redrive': 'redrove the event',
    'outbox.quarantine': 'quarantined the waiting event',
    'outbox.discard': 'discarded the event',
    'outbox.erase': 'erased the copy of the discarded event',
    'outbox.adopt': 'adopted a lane of the outbox',
    'inbox.redrive': 'redrove the message',
    'inbox.quarantine': 'quarantined the waiting message',
    'inbox.discard': 'discarded the message',
    'inbox.erase': 'erased the copy of the discarded message',
    'message.read': 'read the message',
    'history.resend': 'sent the event again',
    'history.erase': 'erased published events',
    'dead-letter.resend': 'put the dead letter back',
    'result.erase': 'erased the results of messages',
    'stream.erase': 'erased the stream',
    'audit.erase': 'erased error texts in the audit log',
    'kind.pause': 'paused the kind',
    'kind.resume': 'resumed the kind',
    'listener.pause': 'paused the listener',
    'listener.resume': 'resumed the listener',
    'consumer.pause': 'paused the consumer',
    'consumer.resume': 'resumed the consumer',
    'schedule.catchUp': 'queued the missed ticks',
    'schedule.remove': 'removed stored schedules',
    'schedule.dismiss': 'dismissed the missed ticks',
    'database.account': 'accepted the lost commits',
    'database.adopt': 'adopted the database',
    'database.reset': 'reset the copy of the database',
    'database.restored': 'prepared the restored database',
    'sequences.lift': 'lifted sequences',
  }),
)

const PROOFS: ReadonlyMap<unknown, string> = new Map(
  Object.entries({ done: 'to "found"', notApplied: 'to "not applied"', refused: 'to "refused"' }),
)

/** It quotes the actor, the reason and stored names, so escape it before it is shown. */
export function actSentence(entry: AuditEntry & { readonly detail?: string | null | undefined }): string {
  const { act, actor, reason, detail } = entry
  const undone = /^\w+\.(\w+)\.undo$/.exec(act)?.[1]
  const deed = DEEDS.get(act) ?? (undone === undefined ? `did ${act}` : `took back the ${undone}`)
  const named = Object(JSON.parse(detail ?? '{}')) as Record<string, unknown>
  const { messageId, quarantine, proof, run, forMs, ticks, kind, topic, queue, providerKey, count, override } = named
  const words = [
    `${actor} ${deed}`,
    act === 'effect.resolve' && PROOFS.get(proof),
    typeof messageId === 'string' && messageId,
    typeof topic === 'string' && `of the topic ${topic}`,
    act === 'operation.finish' && typeof kind === 'string' && `of the kind ${finisherOf(kind) ?? kind}`,
    typeof queue === 'string' && `into ${queue}`,
    typeof providerKey === 'string' && `(provider key ${providerKey})`,
    act === 'schedule.remove' && typeof count === 'number' && `(${count})`,
    typeof run === 'string' && run,
    typeof forMs === 'number' && `for ${age(forMs)}`,
    typeof ticks === 'string' && `(${ticks})`,
    override === true && 'with an override',
    // `undo` takes this number.
    (typeof quarantine === 'string' || typeof quarantine === 'number') && `(ID ${quarantine})`,
  ]
  return `${words.filter(Boolean).join(' ')}. Reason: ${reason}`
}
