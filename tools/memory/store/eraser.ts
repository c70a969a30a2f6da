/**
 * The eraser in memory. No method awaits between its check and its change, so each is atomic.
 *
 * @module
 */

import type {
  ErasePage,
  Eraser,
  Found,
  MessagePlace,
  OperationLeft,
  Searched,
  StoredMessage,
  StoredOperation,
} from '../../../src/contracts/store/admin/eraser.ts'
import { matcherOf } from '../../../src/domain/stored/causes.ts'
import type { MemoryInbox } from './inbox.ts'
import type { MemoryJobOperator } from './job-operator.ts'
import type { MemoryOutbox } from './outbox.ts'
import type { MemoryProgress } from './progress.ts'
import { receivedMessage, sentMessage } from './stored-message.ts'
import type { Audit } from './unaccounted.ts'
import { undoLogOf } from './undo-log.ts'

interface Parts {
  readonly jobs: MemoryJobOperator
  readonly outbox: MemoryOutbox
  readonly inbox: MemoryInbox
  readonly progress: MemoryProgress
}

export function memoryEraser({ jobs, outbox, inbox, progress }: Parts, audit: Audit): Eraser {
  const { records } = jobs.table
  const log = undoLogOf(inbox.database)

  function all(place: MessagePlace): readonly StoredMessage[] {
    const { pending, parked, quarantine } = outbox.tables
    switch (place) {
      case 'outbox':
        return [...pending.values(), ...parked.values(), ...quarantine.values()].map((row) =>
          sentMessage(row, quarantine.has(row.seq)),
        )
      case 'history':
        return outbox.history.filter(({ encoding }) => encoding !== 'erased').map((row) => sentMessage(row, false))
      case 'waiting':
        return [...inbox.waiting.values()]
          .filter(({ reason }) => reason !== 'quarantined')
          .map((row) => receivedMessage(row, row.mark.messageId, false))
      case 'inboxQuarantine':
        return [...inbox.tables.entries.values()].map((entry) => receivedMessage(entry, String(entry.id), true))
      case 'discarded':
        return log.copies()
      case 'results':
        return [...inbox.marks].flatMap(([row, { result: content, messageId: id = '' }]) => {
          const named = { row, id, messageId: id, orderingKey: undefined, isQuarantined: false }
          return content ? { ...named, of: 'result' as const, content, waits: inbox.waiting.has(row) } : []
        })
    }
  }

  return {
    search: {
      operations: async (page) => foundIn(records.stored(), page),
      // Each run has an id that begins like that of its key.
      newestRun: async () => undefined,
      streams: async (page) => foundIn(progress.lines(), page),
      async eraseStream(id, act) {
        const isErased = progress.erase(id)
        if (isErased) audit('stream.erase', id, act)
        return isErased
      },
      forgetActs: async () => log.forgetOver((id) => records.stored().some((record) => record.id === id)),
    },
    async operations({ scope, id, ...page }, act) {
      const unaccounted = await jobs.unaccounted(Number.POSITIVE_INFINITY)
      const reasonOf = (one: string): OperationLeft | undefined => {
        if (records.provisional.has(one)) return 'provisional'
        return (
          records.unfinished(one)?.state ?? (unaccounted.some((call) => call.id === one) ? 'unaccounted' : undefined)
        )
      }
      const named = records.stored().filter((record) => !record.isErased && (id === undefined || record.id === id))
      const { taken, after } = pageOf(named, (record) => record.id, page)
      const mine = taken
        .filter((record) => record.scope === scope || record.scope.startsWith(`${scope.slice(0, -1)},`))
        .map((record) => ({ id: record.id, reason: reasonOf(record.id) }))
      const erased = mine.filter(({ reason }) => reason === undefined)
      if (act !== undefined && erased.length > 0) {
        for (const record of erased) {
          records.erase(record.id)
          log.forget(record.id)
        }
        audit('operation.erase', scope, act)
      }
      const left = mine.flatMap(({ reason, ...record }) => (reason === undefined ? [] : [{ ...record, reason }]))
      return { erased: erased.length, left, after }
    },
    async messages(place, page) {
      const { taken, after } = pageOf(all(place), ({ row }) => row, page)
      return { messages: taken, after }
    },
    async eraseMessages(place, messages, act) {
      if (place === 'discarded') {
        const erased = messages.filter(({ of, id }) => of !== 'result' && log.erase(`${of}.discard`, id))
        for (const { of, id } of erased) audit(`${of}.erase`, id, act)
        return erased.length
      }
      if (place === 'results') {
        const marks = [...inbox.marks].filter(([id, { result }]) => result && messages.some(({ row }) => row === id))
        for (const [id, mark] of marks) inbox.marks.set(id, { ...mark, result: '', memberDigests: undefined })
        if (marks.length > 0) audit('result.erase', 'messages', act)
        return marks.length
      }
      let erased = 0
      for (const [index, row] of outbox.history.entries()) {
        if (row.encoding === 'erased' || !messages.some((message) => message.row === `outbox ${row.seq}`)) continue
        outbox.history[index] = { ...row, payload: '', encoding: 'erased', headers: '{}', orderingKey: null }
        erased += 1
      }
      if (erased > 0) audit('history.erase', 'messages', act)
      return erased
    },
  }
}

function foundIn<Row extends Pick<StoredOperation, 'id' | 'scope' | 'startedBy' | 'family'>>(
  rows: readonly Row[],
  { scopeStart, first = '', last, marks, ...page }: Searched & ErasePage,
): Found<Row> {
  const mayBeCaused = matcherOf(marks)
  const inRange = rows.filter(({ id }) => id >= first && id <= (last ?? id))
  const named = inRange.filter((row) => row.scope.startsWith(scopeStart) || mayBeCaused(row))
  const { taken, after } = pageOf(named, ({ id }) => id, page)
  return { found: taken, after }
}

function pageOf<Row>(rows: readonly Row[], keyOf: (row: Row) => string, { limit, after = '' }: ErasePage) {
  const taken = rows
    .filter((row) => keyOf(row) > after)
    .sort((one, other) => (keyOf(one) < keyOf(other) ? -1 : 1))
    .slice(0, limit)
  const last = taken[limit - 1]
  return { taken, after: last === undefined ? undefined : keyOf(last) }
}
