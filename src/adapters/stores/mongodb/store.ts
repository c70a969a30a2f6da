/**
 * The MongoDB store, put together from its parts.
 *
 * A part has a folder, and in it:
 * - `documents.ts`: the type and format number of each document, and a `CollectionDeclaration` for `COLLECTIONS` below.
 * - its class, which takes the `TransactionHost` and gets a line in `storeOn` and in `MongoStore`.
 *
 * It reaches MongoDB through `host.database` (./connection/call-runner.ts): `run` for single calls, `transaction` for several.
 * Users' code runs in `openTransaction` with the part's `MongoHooks`, and the `…In` methods use `inCallersTransaction`.
 * Instants are BSON dates from `NOW` (./connection/expressions.ts); the tests move every date to let time pass. Users' text is
 * never the name of a field, and in a pipeline it needs `literal`. Acts of operators call `audit`.
 *
 * @module
 */

import type { InboxStore } from '../../../contracts/store/inbox/inbox-store.ts'
import { shippedJobs } from '../../../contracts/store/internal-parts.ts'
import type { OutboxStore } from '../../../contracts/store/outbox/outbox-store.ts'
import type { OperationPart, PartialStore } from '../../../contracts/store/partial-store.ts'
import type { Store } from '../../../contracts/store/store.ts'
import type { ProgressStore } from '../../../contracts/store/stream-and-schedule-progress.ts'
import type { StoreTraits } from '../../../contracts/store/traits.ts'
import { mongoRepairs } from './admin/repair/store.ts'
import { ADMIN_COLLECTIONS } from './admin/secret-and-route-documents.ts'
import { mongoReferences, mongoRoutes } from './admin/secret-and-route-names.ts'
import { MongoDatabase } from './connection/call-runner.ts'
import type { HeartbeatSettings } from './connection/heartbeat/heartbeat.ts'
import { withHeartbeat } from './connection/heartbeat/registry.ts'
import { contenders } from './contention/contenders.ts'
import { CONTROLS } from './control/documents.ts'
import type { DriverDb, MongoTx } from './driver-types.ts'
import { INBOX_COLLECTIONS } from './inbox/documents.ts'
import { MongoInbox } from './inbox/store.ts'
import { dependentDocuments } from './job/dependent-documents.ts'
import { JOB_COLLECTIONS } from './job/documents.ts'
import { mongoJobs } from './job/store.ts'
import { OPERATIONS } from './operation/documents.ts'
import { MongoOperations } from './operation/store.ts'
import { LANES, MESSAGES } from './outbox/documents.ts'
import { insertRows } from './outbox/insert.ts'
import { OutboxCalls } from './outbox/snapshot-calls.ts'
import { mongoOutbox } from './outbox/store.ts'
import { PROGRESS } from './progress/documents.ts'
import { MongoProgress } from './progress/store.ts'
import { SCHEDULES } from './schedule/documents.ts'
import { AUDIT } from './schema/audit-log-documents.ts'
import { checkDeployment, checkSchema } from './schema/check.ts'
import { type CollectionDeclaration, merged } from './schema/collection-declaration.ts'
import type { TransactionHost } from './transaction/transaction.ts'

/** The store that `mongodb` returns. It has no `once.statement`. */
export interface MongoStore<Tx> extends PartialStore<Tx> {
  readonly operations: OperationPart<Tx> &
    Required<Pick<OperationPart<Tx>, 'assertTransaction' | 'addIn' | 'claimIn' | 'lookupIn' | 'succeedIn'>>
  readonly inbox: InboxStore<Tx>
  readonly progress: ProgressStore<Tx>
  readonly outbox: OutboxStore
  readonly jobs: Store<Tx>['jobs']
}

export const COLLECTIONS: readonly CollectionDeclaration[] = /* @__PURE__ */ merged([
  // The operations come first, because other parts add indexes to their collection.
  OPERATIONS,
  AUDIT,
  ...JOB_COLLECTIONS,
  ...ADMIN_COLLECTIONS,
  ...INBOX_COLLECTIONS,
  PROGRESS,
  MESSAGES,
  LANES,
  CONTROLS,
  SCHEDULES,
])

const TRAITS: StoreTraits = { asksFirst: true, conflictsAtOnce: true, detectsOtherPayload: false, showsRunning: false }

export function storeOn(
  db: () => DriverDb | undefined,
  identity: object,
  answerTimeoutMs: number,
  deadAfterMs: number,
  transactionsMax: number,
): MongoStore<MongoTx> {
  const heartbeat: HeartbeatSettings = { deadAfterMs }
  const source = withHeartbeat(db, heartbeat)
  const database = new MongoDatabase(source, answerTimeoutMs, (own) => checkDeployment(own, COLLECTIONS))
  const outbox = new OutboxCalls(database)
  const host: TransactionHost = {
    database,
    addRows: (session, rows) => insertRows(outbox, session, rows),
    admit: contenders(database, transactionsMax, () => heartbeat.reporter),
  }
  const inbox = new MongoInbox(host)
  const events = mongoOutbox(outbox)
  return {
    name: 'mongodb',
    shippedBy: 'effectively-once',
    identity,
    traits: TRAITS,
    reportTo(reporter) {
      heartbeat.reporter = reporter
      database.clusterTime.reporter = reporter
    },
    operations: new MongoOperations(host, dependentDocuments(database)),
    jobs: shippedJobs(mongoJobs(host)),
    references: mongoReferences(database),
    routes: mongoRoutes(database),
    inbox,
    progress: new MongoProgress(database),
    outbox: events,
    repairs: mongoRepairs(host, inbox),
    inspector: async () => (await import('./admin/inspection/inspector.ts')).mongoInspector(database),
    finder: async () => (await import('./admin/search/finder.ts')).mongoFinder(database),
    callFinder: async () => (await import('./admin/search/calls.ts')).mongoCallFinder(database),
    contents: async () => (await import('./admin/contents.ts')).mongoContents(database),
    history: async () => (await import('./admin/outbox-history.ts')).mongoHistory(database),
    jobPages: async () => (await import('./admin/inspection/job-pages.ts')).mongoJobPages(database),
    checks: async () => (await import('./admin/checks.ts')).mongoChecks(database, COLLECTIONS),
    processes: async () => (await import('./admin/processes.ts')).mongoProcesses(database),
    controls: async () => (await import('./control/store.ts')).mongoControls(database),
    schedules: async () => (await import('./schedule/store.ts')).mongoSchedules(database),
    repeats: async () => (await import('./admin/repeats.ts')).mongoRepeats(database),
    evidence: async () => (await import('./admin/repair-evidence.ts')).mongoEvidence(database),
    eraser: async () => (await import('./admin/erasure/eraser.ts')).mongoEraser(database),
    bulk: async () => (await import('./admin/bulk/store.ts')).mongoBulk(outbox, inbox),
    calls: async () => (await import('./admin/compared-calls.ts')).mongoCalls(database),
    restored: async (act, restore) => (await import('./admin/restored.ts')).restored(database, events, act, restore),
    wiper: async () => (await import('./admin/test-data-wiper.ts')).mongoWiper(database, COLLECTIONS),
    async migrate(options = {}) {
      const report = await (await import('./schema/migrate.ts')).migrate(database, COLLECTIONS, options)
      if (!report.dryRun) await (await import('./job/backfill-unread-signals.ts')).backfillUnreadSignals(database)
      return report
    },
    check: () => checkSchema(database, COLLECTIONS),
  }
}
