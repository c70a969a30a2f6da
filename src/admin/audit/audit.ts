/**
 * The flow of `once.admin.audit`.
 *
 * @module
 */

import type { AuditEntry } from '../../contracts/store/admin/inspector.ts'
import type { Store } from '../../contracts/store/store.ts'
import { integerOption, refuseUnknownOptions, shown } from '../../shared/options.ts'
import { unsupportedByStore } from '../../shared/unsupported-by-store.ts'
import { periodOf } from '../period.ts'
import { isName } from '../reference.ts'
import { actSentence } from './sentence.ts'

export interface AuditFilter {
  /** Milliseconds since 1970. */
  readonly fromMs?: number | undefined
  readonly toMs?: number | undefined
  readonly actor?: string | undefined
  /** A whole name such as `inbox.redrive`, or a part such as `redrive` or `undo`. */
  readonly act?: string | undefined
  /** The id of an operation, an event, a message or an entry in the quarantine, or the name of a consumer. */
  readonly subject?: string | undefined
  /** Default 100; 1 to 1_000. */
  readonly limit?: number | undefined
  /** The last id of the previous page. */
  readonly after?: string | undefined
}

export interface AuditedAct extends AuditEntry {
  /** The entry's place in the log. */
  readonly id: string
  readonly atMs: number
  /** A sentence for people. It quotes the actor and the reason; escape it before it is shown. */
  readonly text: string
  /** These four are set if the act has recorded them. `entryId` names an entry in the quarantine of the inbox. */
  readonly messageId?: string | undefined
  readonly entryId?: string | undefined
  readonly providerKey?: string | undefined
  /** Of `accountForRows`. */
  readonly rows?: number | undefined
  /** The id of the run that a redrive has started for a refused job. */
  readonly run?: string | undefined
}

const WHERE = 'once.admin.audit'

export async function audit(store: Store<unknown>, filter: AuditFilter = {}): Promise<readonly AuditedAct[]> {
  refuseUnknownOptions(WHERE, filter, ['fromMs', 'toMs', 'actor', 'act', 'subject', 'limit', 'after'])
  const { actor, act, subject, after } = filter
  const period = periodOf(WHERE, filter)
  const limit = integerOption(`${WHERE} limit`, filter.limit, { min: 1, max: 1_000, default: 100 })
  for (const [name, text] of Object.entries({ actor, act, subject, after })) {
    if (text !== undefined && !isName(`${WHERE} ${name}`, text))
      throw new TypeError(`${WHERE} ${name} is empty or invalid`)
  }
  if (!/^[a-z.-]*$/i.test(act ?? ''))
    throw new TypeError(`${WHERE} act takes a name such as redrive, got ${shown(act)}`)
  if (!/^\d{1,15}(-\d{1,15})?$/.test(after ?? '0')) throw new TypeError(`${WHERE} after takes the id of an entry`)
  const inspector = await store.inspector?.()
  if (inspector?.auditLog === undefined)
    throw unsupportedByStore(new TypeError(`${WHERE}: the store "${store.name}" cannot list its audit log`))
  const question = { ...period, actor, act, subject, after, limit }
  let rows = await inspector.auditLog(question)
  // No index has the ids in `detail`, so they are not searched for an operation.
  const isOnOperation = [act, ...rows.map((row) => row.act)].some((name) => /^(operation|effect)\./.test(name ?? ''))
  if (subject !== undefined && !isOnOperation) {
    const naming = await inspector.auditLog({ ...question, subject: undefined, detail: namingPattern(subject) })
    const others = naming.filter(({ id }) => !rows.some((row) => row.id === id))
    if (others.length > 0) rows = [...rows, ...others].sort((one, other) => other.atMs - one.atMs).slice(0, limit)
  }
  // In rows of earlier releases, the detail may hold an error text.
  return rows.map(({ detail, ...entry }) => ({ ...entry, ...namedIn(detail), text: actSentence({ ...entry, detail }) }))
}

/** Matches the details whose sentence shows this id. */
function namingPattern(id: string): string {
  const literal = JSON.stringify(id)
    .slice(1, -1)
    .replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')
  return `"(messageId|quarantine|run)" ?: ?"?${literal}"?[,}]`
}

function namedIn(detail: string | null): Pick<AuditedAct, 'messageId' | 'entryId' | 'providerKey' | 'rows' | 'run'> {
  const { messageId, quarantine, providerKey, rows, run } = Object(JSON.parse(detail ?? '{}')) as Record<
    string,
    unknown
  >
  return {
    ...(typeof messageId === 'string' && { messageId }),
    ...((typeof quarantine === 'string' || typeof quarantine === 'number') && { entryId: String(quarantine) }),
    ...(typeof providerKey === 'string' && { providerKey }),
    ...(typeof rows === 'number' && { rows }),
    ...(typeof run === 'string' && { run }),
  }
}
