/**
 * Stored links: the jobs and events that an operation's record and its steps name.
 *
 * @module
 */

import type { Lineage } from '../contracts/store/admin/lineage.ts'
import type { Link, Links } from '../domain/transaction/links.ts'

export interface StoredLink {
  readonly part: 'job' | 'event'
  readonly id: string
  readonly name: string
  /** Of the record or step that holds it. */
  readonly atMs: number | undefined
}

export function linksOf(lineage: Lineage): { readonly links: StoredLink[]; readonly omitted: number } {
  const links = new Map<string, StoredLink>()
  let omitted = 0
  for (const { links: text, createdAtMs: atMs } of [lineage, ...lineage.steps]) {
    if (text === undefined) continue
    const [jobs, events, more] = JSON.parse(text) as Links
    const add = (part: StoredLink['part'], [id, name]: Link) => links.set(part + id, { part, id, name, atMs })
    for (const link of jobs) add('job', link)
    for (const link of events) add('event', link)
    omitted += more
  }
  return { links: [...links.values()].sort((one, other) => (one.atMs ?? 0) - (other.atMs ?? 0)), omitted }
}
