/** Writes the claims of jobs and events into the history, at the moment when they take effect in the store. */
import type { ClaimedWaiting, InboxStore } from '../../../src/contracts/store/inbox/inbox-store.ts'
import type { JobStore } from '../../../src/contracts/store/job/job-store.ts'
import type { MemoryInbox } from '../../../tools/memory/store/inbox.ts'
import type { MemoryStore, MemoryTx } from '../../../tools/memory/store/index.ts'
import { AUDIT, eventOf, type History, numberOf } from './history.ts'
import { isPrefetched, tableOf } from './prefetch.ts'

type Jobs = Required<JobStore<MemoryTx>>

export function recordClaims(store: MemoryStore, history: History): void {
  recordJobs(store, history)
  recordEvents(store.inbox as MemoryInbox, history)
}

function recordJobs(store: MemoryStore, history: History): void {
  const table = tableOf(store)
  const jobs = store.jobs as Jobs
  const { claimDue, settlePrefetched, change } = jobs
  const unsettled = new Set<string>()
  const leasedNow = () => table.records.jobs().flatMap(({ id, leaseUntilMs }) => (leaseUntilMs === null ? [] : id))
  /** A late result of a call removes an ended lease, which its owner has not given back. */
  const cleared = new Set<string>()
  Object.assign(jobs, {
    change(query, decide, tx) {
      const { id = '', doing } = query
      if (doing.startsWith('cancelling') && isPrefetched(table, id))
        history.reach('a cancel meets a job that is prefetched')
      const wasLeased = doing.endsWith('an effect') && leasedNow().includes(id)
      const answer = change(query, decide, tx)
      if (wasLeased && !leasedNow().includes(id)) cleared.add(id)
      return answer
    },
    async claimDue(kinds, limit, options) {
      const leased = leasedNow()
      const due = await claimDue(kinds, limit, options)
      for (const { id, fence } of due.claimed) {
        history.claimed(id)
        if (cleared.delete(id) || leased.includes(id))
          history.takeovers.set(id, [...(history.takeovers.get(id) ?? []), fence])
        if (unsettled.delete(id)) history.reach('a job that was prefetched is taken over')
      }
      for (const { id } of due.prefetched ?? []) {
        history.claimed(id)
        unsettled.add(id)
        history.reach('a job is prefetched')
      }
      return due
    },
    settlePrefetched(settlements) {
      for (const { job, hasBegun } of settlements) {
        const row = table.records.unfinished(job.id)
        if (row?.token !== job.token || row.claims > 0 || row.leaseUntilMs === null) continue
        unsettled.delete(job.id)
        history.settlements.push({ id: job.id, hasBegun, starts: history.startsOf(job.id).length })
        if (!hasBegun) history.givenBack(job.id)
        history.reach(hasBegun ? 'the claim of a begun job is counted' : 'a job is given back')
      }
      return settlePrefetched(settlements)
    },
  } satisfies Partial<Jobs>)
  const release = jobs.release.bind(jobs)
  jobs.release = (lease, how) => {
    unsettled.delete(lease.id)
    return release(lease, how)
  }
}

function recordEvents(inbox: MemoryInbox, history: History): void {
  const claimDue = inbox.claimDue.bind(inbox)
  const claimSuspect = inbox.claimSuspect.bind(inbox)
  const release = inbox.release.bind(inbox)
  const claimed = ({ mark }: ClaimedWaiting) => {
    if (mark.consumer === AUDIT) history.claimed(eventOf(numberOf(mark.messageId)))
  }
  Object.assign(inbox, {
    async claimDue(options) {
      const due = await claimDue(options)
      due.claimed.forEach(claimed)
      // The first claims of a batch are not counted either, but they only fill free slots.
      if (options.prefetch?.perKey === 1 && due.claimed.length > options.limit) history.reach('an event is prefetched')
      return due
    },
    async claimSuspect(options) {
      const row = await claimSuspect(options)
      if (row !== undefined) claimed(row)
      return row
    },
    release(claims, dueInMs) {
      for (const claim of claims) {
        const mark = inbox.held(claim)?.mark
        if (mark?.consumer !== AUDIT) continue
        history.givenBack(eventOf(numberOf(mark.messageId)))
        if (claim.uncounted === true) history.reach('an event is given back')
      }
      return release(claims, dueInMs)
    },
  } satisfies Partial<InboxStore<MemoryTx>>)
}
