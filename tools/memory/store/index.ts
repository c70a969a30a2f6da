/**
 * The memory store: the reference, for reading and for unit tests. Never for production: it forgets with the process.
 *
 * @module
 */

import { randomBytes } from 'node:crypto'
import { shippedJobs } from '../../../src/contracts/store/internal-parts.ts'
import type { MigrationReport } from '../../../src/contracts/store/migration.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { memoryCallFinder } from './call-finder.ts'
import { ageHolds, controlTable, memoryControls } from './controls.ts'
import { MemoryDatabase, type MemoryTx } from './database.ts'
import { memoryEraser } from './eraser.ts'
import { memoryEvidence } from './evidence.ts'
import { MemoryInbox } from './inbox.ts'
import { memoryInspector } from './inspector.ts'
import { memoryJobPages } from './job-pages.ts'
import { MemoryJobs } from './jobs.ts'
import { MemoryOperations } from './operations.ts'
import { MemoryOutbox } from './outbox.ts'
import { memoryProcesses } from './processes.ts'
import { MemoryProgress } from './progress.ts'
import { MemoryRecords } from './records.ts'
import { memoryRepairs } from './repairs.ts'
import { MemoryRoutes } from './routes.ts'
import { MemorySchedules } from './schedules.ts'
import type { Audit } from './unaccounted.ts'
import { undoLogOf } from './undo-log.ts'

export type { MemoryDatabase, MemoryTx } from './database.ts'
export type { MemoryOutbox } from './outbox.ts'

/** A store in this process's memory. */
export interface MemoryStore extends Store<MemoryTx> {
  readonly database: MemoryDatabase
  readonly outbox: MemoryOutbox
  /** Starts a transaction of the application itself, for `once.in(tx)`. */
  begin(): MemoryTx & { commit(): void; rollback(): void }
}

/**
 * Creates an empty store in memory, for tests.
 *
 * @throws {TypeError} With NODE_ENV=production, because a restart would lose every result.
 */
export function memory(): MemoryStore {
  if (process.env['NODE_ENV'] === 'production') {
    throw new TypeError('the memory store loses everything when the process ends; use postgres(pool) in production')
  }
  const database = new MemoryDatabase()
  const outbox = new MemoryOutbox(database)
  const audit: Audit = (act, subject, { actor, reason }) => outbox.audit.push({ act, subject, actor, reason })
  const operations = new MemoryOperations(database, new MemoryRecords(database), (rows) => outbox.insert(rows))
  const jobs = new MemoryJobs(operations, audit)
  const inbox = new MemoryInbox(operations, audit)
  const progress = new MemoryProgress(database, (tx) => operations.assertTransaction(tx))
  const schedules = new MemorySchedules(operations)
  const processes = memoryProcesses(database)
  const wipe = async (keptStreams: readonly string[]) => {
    const tables = [
      ...Object.values({ ...outbox.tables, ...inbox.tables }),
      inbox.versions,
      inbox.purgedUntil,
      controlTable(database),
      schedules.rows,
    ]
    for (const table of [...tables, operations.records, jobs, undoLogOf(database)]) table.clear()
    for (const list of [outbox.history, outbox.audit]) list.length = 0
    progress.clear(keptStreams)
  }
  const secret = randomBytes(32)
  const nothingToMigrate: MigrationReport = { schema: 'memory', dryRun: false, before: null, after: null, steps: [] }
  return {
    name: 'memory',
    shippedBy: 'effectively-once',
    database,
    operations,
    outbox,
    inbox,
    jobs: shippedJobs(jobs),
    progress,
    schedules: async () => schedules,
    references: { secret: async () => secret, isOlder: async () => false },
    routes: new MemoryRoutes(),
    inspector: async () => memoryInspector({ records: operations.records, jobs, outbox, inbox }),
    processes: async () => processes,
    controls: async () => memoryControls(database, audit),
    eraser: async () => memoryEraser({ jobs, outbox, inbox, progress }, audit),
    evidence: async () => memoryEvidence(operations.records),
    callFinder: async () => memoryCallFinder(operations.records),
    jobPages: async () => memoryJobPages(operations.records, () => database.now()),
    wiper: async () => ({
      wipe,
      async ageJobs(ms) {
        ageHolds(database, ms)
        operations.records.ageJobs(ms)
      },
      async ageKeys(ms) {
        operations.records.ageKeys(ms)
        for (const [id, mark] of inbox.marks)
          inbox.marks.set(id, { ...mark, handledAtMs: mark.handledAtMs - ms, expiresAtMs: mark.expiresAtMs - ms })
        for (const [consumer, atMs] of inbox.purgedUntil) inbox.purgedUntil.set(consumer, atMs - ms)
      },
      endLeases: async () => operations.records.endLeases(),
    }),
    repairs: memoryRepairs(jobs, outbox, inbox, audit),
    nowMs: () => database.now(),
    begin: () => operations.begin(),
    migrate: async () => nothingToMigrate,
    check: async () => {},
  }
}
