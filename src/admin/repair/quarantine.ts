/**
 * Quarantine for operators: lists, redrives and discards the quarantined messages of outbox and inbox.
 *
 * This module checks the actor, the reason and the ids. The stores write the audit row in the transaction of the act.
 * (R45, R46, I16)
 *
 * @module
 */

import type { Box } from '../../contracts/store/admin/repair.ts'
import type { InboxQuarantineEntry } from '../../contracts/store/inbox/inbox-store.ts'
import type { OutboxStore, QuarantinedView } from '../../contracts/store/outbox/outbox-store.ts'
import type { Store } from '../../contracts/store/store.ts'
import { describe, integerOption, refuseUnknownOptions, shown } from '../../shared/options.ts'
import { type ActOptions, checkAct, type DryRunOptions, flagOf } from '../actor-and-reason.ts'
import { refuseVersion } from '../evidence/version-check.ts'
import { ERASED, KEPT, MESSAGE_NEXT, MESSAGE_REFUSED, NO_OBSTACLE } from './notices.ts'
import { type Acting, explain, undoLine } from './read-state-for-notice.ts'

export interface QuarantineFilter {
  /** Which quarantine. Default: both. */
  readonly of?: 'outbox' | 'inbox' | undefined
  /** Number of entries in each list. Default 100; 1 to 1_000. */
  readonly limit?: number | undefined
  /** With `of: 'inbox'`: the last id of the previous page. */
  readonly after?: string | undefined
  /** With `of`: only these ids, at most 1_000. */
  readonly ids?: readonly string[] | undefined
}

export interface Quarantined {
  /** Messages that could not be published, oldest first. */
  readonly outbox: readonly QuarantinedView[]
  /** Messages that a consumer could not process, oldest first. */
  readonly inbox: readonly InboxQuarantineEntry[]
}

/** Messages by their ids (outbox), or entries of the quarantine by theirs (inbox). At most 1_000. */
export type QuarantineReference =
  | { readonly outbox: readonly string[] }
  /** `override`: a mark that is past its retention does not stop the message. Default false. */
  | { readonly inbox: readonly string[]; readonly override?: boolean | undefined }

/**
 * - `redriven`: the message was sent back.
 * - `notFound`: there is no such message.
 * - `waiting`: a delivery with this message id is already waiting.
 * - `no-identity`: the message has no id, so duplicates could not be detected.
 * - `busy`: another process works on one of the messages; none was changed.
 * - `behind`: it waits for an earlier message with its ordering key.
 * - `mismatch`: the consumer has processed other content under this message id.
 * - `needsOverride`: the consumer's mark of this message id is past its retention.
 */
export interface RedrivenMessage {
  readonly id: string
  readonly answer:
    | 'redriven'
    | 'notFound'
    | 'waiting'
    | 'no-identity'
    | 'busy'
    | 'behind'
    | 'mismatch'
    | 'needsOverride'
}

/** The messages to delete. At most 1_000. */
export type DiscardReference = ({ readonly outbox: readonly string[] } | { readonly inbox: readonly string[] }) & {
  /** Removes the content at once, also of messages that were discarded before. Cannot be undone. Default false. */
  readonly final?: boolean | undefined
}

/**
 * `discarded`: out of quarantine; `notFound`: there is no such message; `busy`: another process works on one of the
 * messages, and none was changed.
 */
export interface DiscardedMessage {
  readonly id: string
  readonly answer: 'discarded' | 'notFound' | 'busy'
}

const MAX = 1_000

export async function quarantined(store: Store<unknown>, filter: QuarantineFilter = {}): Promise<Quarantined> {
  refuseUnknownOptions('once.admin.quarantined', filter, ['of', 'limit', 'after', 'ids'])
  const { of, after } = filter
  if (of !== undefined && of !== 'outbox' && of !== 'inbox') {
    throw new TypeError(`once.admin.quarantined of takes outbox | inbox, got ${shown(of)}`)
  }
  const limit = integerOption('limit', filter.limit, { min: 1, max: MAX, default: 100 })
  if (after !== undefined) {
    if (of !== 'inbox') throw new TypeError("once.admin.quarantined: after needs of: 'inbox'")
    checkEntry(after)
  }
  if (filter.ids !== undefined && of === undefined)
    throw new TypeError("once.admin.quarantined: ids needs of: 'outbox' or of: 'inbox'")
  const ids = filter.ids && checkIds('once.admin.quarantined', filter.ids, of === 'inbox' ? checkEntry : checkMessage)
  return {
    outbox: of === 'inbox' ? [] : await store.outbox.quarantined(limit, ids),
    inbox: of === 'outbox' ? [] : await store.inbox.listQuarantine({ limit, after, ids }),
  }
}

export async function redriveMessages(
  acting: Acting,
  reference: QuarantineReference,
  act: DryRunOptions,
): Promise<readonly RedrivenMessage[]> {
  checkAct(act)
  refuseVersion('once.admin.redriveMessages', act)
  const { store } = acting
  const { box, ids } = messagesOf('once.admin.redriveMessages', reference)
  const override = 'inbox' in reference && flagOf('once.admin.redriveMessages override', reference.override)
  const dryRun = flagOf('once.admin.redriveMessages dryRun', act.dryRun)
  if (ids.length === 0) return []
  const answers = await (dryRun ? foresee(store, box, ids, override) : sendBack(store, box, ids, override, act))
  for (const { id, answer } of answers) {
    await explain(acting, act, { id, answer }, async () => {
      if (answer !== 'redriven') return [MESSAGE_REFUSED[answer]]
      return dryRun ? [NO_OBSTACLE] : [MESSAGE_NEXT[`${box}.redrive`], await undoLine(acting, `${box}.redrive`, id)]
    })
  }
  return answers
}

async function foresee(
  store: Store<unknown>,
  box: Box,
  ids: readonly string[],
  override: boolean,
): Promise<readonly RedrivenMessage[]> {
  const known = await futileOf(store, box, ids, override)
  return ids.map((id) => ({ id, answer: known.get(id) ?? 'redriven' }))
}

async function futileOf(store: Store<unknown>, box: Box, ids: readonly string[], override: boolean) {
  const futile = [...((await store.repairs?.futile(box, ids)) ?? [])]
  return new Map<string, RedrivenMessage['answer']>(futile.filter(([, why]) => !override || why !== 'needsOverride'))
}

/** The redrive itself, without checks and notices. */
export async function sendBack(
  store: Store<unknown>,
  box: Box,
  ids: readonly string[],
  override: boolean,
  act: Parameters<OutboxStore['redrive']>[1],
): Promise<readonly RedrivenMessage[]> {
  const known = await futileOf(store, box, ids, override)
  const sent = ids.filter((id) => !known.has(id))
  const done =
    box === 'outbox'
      ? answersOf(sent, await store.outbox.redrive(sent, act), 'redriven')
      : await redriveEntries(store, sent, override, act)
  for (const { id, answer } of done) known.set(id, answer)
  return ids.map((id) => ({ id, answer: known.get(id) ?? 'notFound' }))
}

async function redriveEntries(
  store: Store<unknown>,
  ids: readonly string[],
  override: boolean,
  { actor, reason, oncePerReason }: Parameters<OutboxStore['redrive']>[1],
): Promise<readonly RedrivenMessage[]> {
  const answers = await store.inbox.redrive(ids, { override, actor, reason, oncePerReason })
  return ids.map((id, index) => {
    const answer = answers === 'busy' ? answers : (answers[index] ?? 'absent')
    return { id, answer: answer === 'absent' ? 'notFound' : answer }
  })
}

/** The only way to delete a quarantined message: retention never does. */
export async function discardMessages(
  acting: Acting,
  reference: DiscardReference,
  act: ActOptions,
): Promise<readonly DiscardedMessage[]> {
  checkAct(act)
  refuseVersion('once.admin.discardMessages', act)
  const { outbox, inbox, repairs } = acting.store
  const { box, ids } = messagesOf('once.admin.discardMessages', reference)
  const final = flagOf('once.admin.discardMessages final', reference.final)
  if (ids.length === 0) return []
  let gone = box === 'outbox' ? await outbox.discard(ids, act) : await inbox.discardQuarantined(ids, act)
  if (final && gone !== 'busy' && repairs !== undefined) gone = await repairs.erase(box, ids, act)
  const answers = answersOf(ids, gone, 'discarded')
  for (const { id, answer } of answers) {
    await explain(acting, act, { id, answer }, async () => {
      if (answer !== 'discarded') return [MESSAGE_REFUSED[answer]]
      const next = MESSAGE_NEXT[`${box}.discard`]
      return final || repairs === undefined
        ? [next, ERASED]
        : [next, KEPT, await undoLine(acting, `${box}.discard`, id)]
    })
  }
  return answers
}

function messagesOf(
  who: string,
  reference: QuarantineReference,
): { readonly box: Box; readonly ids: readonly string[] } {
  return 'outbox' in reference
    ? { box: 'outbox', ids: checkIds(who, reference.outbox, checkMessage) }
    : { box: 'inbox', ids: checkIds(who, reference.inbox, checkEntry) }
}

function answersOf<Done extends string>(ids: readonly string[], changed: readonly string[] | 'busy', done: Done) {
  const those = new Set(changed === 'busy' ? [] : changed)
  const other = changed === 'busy' ? ('busy' as const) : ('notFound' as const)
  return ids.map((id) => ({ id, answer: those.has(id) ? done : other }))
}

/** Removes repeated ids, and keeps the order. */
function checkIds(who: string, ids: unknown, check: (id: unknown) => string): readonly string[] {
  if (!Array.isArray(ids) || ids.length > MAX) {
    throw new TypeError(`${who} takes the ids of messages of the outbox or of the inbox, a list of at most ${MAX}`)
  }
  return [...new Set(ids.map(check))]
}

export function checkMessage(id: unknown): string {
  if (typeof id !== 'string' || !/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(id)) {
    throw new TypeError(`a message's id is a UUID in lower case, got ${describe(id)}`)
  }
  return id
}

export function checkEntry(id: unknown): string {
  if (typeof id !== 'string' || !/^[1-9]\d{0,17}$/.test(id)) {
    throw new TypeError(
      `the id of a message in quarantine (inbox) is a number as text, got ${describe(id)}. Take the column ID of \`list\`, not its message id; a message that only waits has none, so add --waiting`,
    )
  }
  return id
}
