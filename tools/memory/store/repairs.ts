/**
 * Repairs in memory. No method awaits between its check and its change, so each is atomic.
 *
 * @module
 */

import type { Futility, RepairStore } from '../../../src/contracts/store/admin/repair.ts'
import { futileRedrive, isOpenCall } from '../../../src/contracts/store/rules/repair.ts'
import { sameBytes } from '../../../src/shared/bytes-equal.ts'
import { hasChanged, isStale } from './evidence.ts'
import type { MemoryInbox } from './inbox.ts'
import { isTooLate, type MemoryJobOperator } from './job-operator.ts'
import type { MemoryOutbox } from './outbox.ts'
import { recordOf } from './records.ts'
import type { Audit } from './unaccounted.ts'
import { undoLogOf } from './undo-log.ts'
import { isSameKey, type OutboxTables, rememberJob } from './undoings.ts'

export function memoryRepairs(
  jobs: MemoryJobOperator,
  outbox: MemoryOutbox,
  inbox: MemoryInbox,
  audit: Audit,
): RepairStore {
  const { table } = jobs
  const log = undoLogOf(inbox.database)
  const forgetRequests = (id: string): void => {
    const { records } = table
    const isKept = (subject: string) => log.formerJobs(subject).length > 0
    // An outcome that can no longer be undone is final.
    if (!isKept(id)) records.provisional.delete(id)
    const isOver = records.isFinal(id)
    records.forgetRequests(id, ({ name, state }) => isOver || (state === 'done' && !isKept(`${id}/${name}`)))
  }
  return {
    async resolveOperation(record, options) {
      if (hasChanged(table.records, record.id, options)) return 'busy'
      const job = table.records.unfinished(record.id)
      const isFree = job !== undefined && !table.isHeld(job)
      if (isFree && !options.despiteCalls && [...job.steps.values()].some(isOpenCall)) return 'openCall'
      if (isFree && isTooLate(job, record)) return 'decided'
      const answer = jobs.resolveOperation(record, options)
      if (isFree && !options.final) {
        table.records.provisional.add(job.id)
        rememberJob(table, 'operation.resolve', job.id, job)
      }
      if (isFree && options.final) table.records.forgetRequests(job.id)
      return await answer
    },
    async redrive(id, act) {
      const job = table.records.unfinished(id)
      if (job === undefined) return 'notFound'
      if (hasChanged(table.records, id, act)) return 'busy'
      const refusal = futileRedrive(recordOf(job, table.now))
      if (refusal === undefined) rememberJob(table, 'operation.redrive', id, job)
      return refusal ?? (await jobs.redrive(id, act))
    },
    futile: async (box, ids) =>
      new Map(box === 'outbox' ? futileEvents(outbox.tables, ids) : futileEntries(inbox, ids)),
    async undo(act, subject, by) {
      if (isStale(table.records, by)) return 'busy'
      const answer = log.undo(act, subject, by === undefined)
      if (answer === 'undone' && by !== undefined) audit(`${act}.undo`, subject, by)
      return answer
    },
    provisional: async (id) => (table.records.provisional.has(id) ? table.records.finished(id) : undefined),
    async erase(box, ids, act) {
      const erased = ids.filter((id) => log.erase(`${box}.discard`, id))
      for (const id of erased) audit(`${box}.erase`, id, act)
      return erased
    },
    purge: async (batch) => log.purge(batch, forgetRequests),
  }
}

function* futileEvents({ parked, quarantine }: OutboxTables, ids: readonly string[]): Iterable<[string, Futility]> {
  const stops = [...quarantine.values()].filter(({ stopsKey }) => stopsKey)
  const rows = [...parked.values(), ...stops].sort((one, other) => one.seq - other.seq)
  for (const row of parked.values()) {
    const first = ids.includes(row.id) ? rows.find((one) => isSameKey(one, row)) : undefined
    if (first !== undefined && !ids.includes(first.id)) yield [row.id, 'behind']
  }
}

function* futileEntries(
  { tables, marks, database }: MemoryInbox,
  ids: readonly string[],
): Iterable<[string, Futility]> {
  for (const id of ids) {
    const entry = tables.entries.get(Number(id))
    const mark = entry && marks.get(entry.mark.id)
    if (entry === undefined || mark === undefined) continue
    if (!sameBytes(mark.fingerprint, entry.mark.fingerprint)) yield [id, 'mismatch']
    else if (mark.expiresAtMs <= database.now()) yield [id, 'needsOverride']
  }
}
