/**
 * Audit rows: one page of the log, on which a bulk act is one row.
 *
 * Nothing records a bulk act. Its entries have one person, act and reason, and follow each other closely.
 *
 * @module
 */

import type { LiveAdmin } from '../../../src/admin/admin-type.ts'
import type { AuditedAct } from '../../../src/admin/audit/audit.ts'
import type { AuditRow, Reads } from '../protocol.ts'

const PAGE_ROWS = 50
/** Entries of each read. A larger bulk act continues on the next page. */
const READS = [2 * PAGE_ROWS, ...Array<number>(10).fill(1_000)]
/** A person may give a few single acts the same reason. */
const BULK_MIN = 5
const GAP_MS_MAX = 60_000

export async function readAuditRows(
  admin: LiveAdmin,
  { isEach = false, ...filter }: Reads['audit']['given'],
): Promise<{ readonly rows: AuditRow[]; readonly read: AuditedAct[]; readonly after: string | undefined }> {
  const read: AuditedAct[] = []
  const rowsOf = (entries: AuditedAct[]) =>
    isEach || filter.subject !== undefined ? entries : withBulkActs(entries, filter.after)
  for (const limit of READS) {
    const more = await admin.audit({ ...filter, after: read.at(-1)?.id ?? filter.after, limit })
    read.push(...more)
    const next = rowsOf(read)[PAGE_ROWS]
    if (next !== undefined) {
      const page = read.slice(
        0,
        read.findIndex(({ id }) => id === next.id),
      )
      return { rows: rowsOf(page), read, after: page.at(-1)?.id }
    }
    if (more.length < limit) return { rows: rowsOf(read), read, after: undefined }
  }
  return { rows: rowsOf(read), read, after: read.at(-1)?.id }
}

function withBulkActs(entries: readonly AuditedAct[], after: string | undefined): AuditRow[] {
  const open = new Map<string, AuditedAct[]>()
  const runs = entries.map((entry) => {
    const key = JSON.stringify([entry.actor, entry.act, entry.reason])
    const known = open.get(key) ?? []
    const run = (known.at(-1)?.atMs ?? Infinity) - entry.atMs <= GAP_MS_MAX ? known : []
    run.push(entry)
    open.set(key, run)
    return run
  })
  return entries.flatMap((entry, at) => {
    const run = runs[at] ?? []
    if (run.length < BULK_MIN) return entry
    return run[0] === entry ? { ...entry, bulk: { count: run.length, after: entries[at - 1]?.id ?? after } } : []
  })
}
