/**
 * The core: `createOnce`, and the types of its transactions, jobs, messages and repairs.
 *
 * @module
 */

import type { FullKind as DefinedKind, Kind as PlainKind } from './domain/job/kind.ts'

export { type IfChecked, type LiveAdmin, type OnceAdmin } from './admin.ts'
export type {
  Broker,
  ConnectionState,
  DeadLetterQueue,
  Delivery as BrokerDelivery,
  Depth,
  OutgoingMessage,
  Publisher,
  PublisherOptions,
  PublishResult,
  Source,
  Subscription,
  SubscriptionOptions,
} from './contracts/broker/contract.ts'
export type { Act, VersionedAct } from './contracts/store/act.ts'
export type { AccountedRows } from './contracts/store/calls.ts'
export type { CancelAnswer } from './contracts/store/cancel.ts'
export type { AuditEntry, Standstill, StandstillPlace, StandstillState } from './contracts/store/inspector.ts'
export type { JobEvent, JobSummary, ResolveAnswer } from './contracts/store/job.ts'
export type { LibraryTransaction } from './contracts/store/library-transaction.ts'
export type { Adoption, CopyReset } from './contracts/store/move.ts'
export type { ProcessPart, ProcessRow } from './contracts/store/process.ts'
export type { RedriveAnswer, UndoAnswer } from './contracts/store/repair.ts'
export type { Wait } from './contracts/store/signal.ts'
export type { LeftCause, UnaccountedEffect } from './contracts/store/unaccounted.ts'
export { createOnce, type OnceOptions } from './create-once.ts'
export type { ActNotice, ActOptions, DryRunOptions, VersionedActOptions } from './domain/admin/act.ts'
export type { AuditedAct, AuditFilter } from './domain/admin/audit/audit.ts'
export type { AccountFilter, AccountOptions, AccountReport } from './domain/admin/bulk/account.ts'
export type { BulkItem, BulkOptions, BulkReport } from './domain/admin/bulk/bulk.ts'
export type { RefusedOfKind } from './domain/admin/bulk/close-refused.ts'
export type { BulkAct, BulkFilter } from './domain/admin/bulk/filter.ts'
export type { BulkProgress } from './domain/admin/bulk/loop.ts'
export type { MatchingOptions, MatchingPage } from './domain/admin/bulk/matching.ts'
export type {
  ApartReason,
  ComparedCall,
  CompareOptions,
  CompareProgress,
  CompareReport,
  Difference,
  DifferenceKind,
} from './domain/admin/comparison/report.ts'
export type { StatementRow } from './domain/admin/comparison/row.ts'
export type { EraseReference } from './domain/admin/erasure/erase.ts'
export type { EraseReport } from './domain/admin/erasure/erasing.ts'
export type { NotErased } from './domain/admin/erasure/left.ts'
export type { MessageMatch } from './domain/admin/erasure/match.ts'
export type { EraseOptions } from './domain/admin/erasure/options.ts'
export type { CallEvidence, Objection } from './domain/admin/evidence/call.ts'
export type { CheckedResolveAnswer, ResolveOptions } from './domain/admin/evidence/checked.ts'
export type { Evidence } from './domain/admin/evidence/evidence.ts'
export type { ListedCall } from './domain/admin/inspection/listed-calls.ts'
export type { UnaccountedFilter, UnfinishedFilter } from './domain/admin/inspection/operations.ts'
export type { Overview } from './domain/admin/inspection/overview.ts'
export type { ShownOperation, ShownStep, ShowOptions, ShowReference } from './domain/admin/inspection/show.ts'
export type { PauseOptions, PauseReference } from './domain/admin/pause/pause.ts'
export type { AutoPurgeOptions } from './domain/admin/purge/auto-options.ts'
export type { PurgeOptions } from './domain/admin/purge/options.ts'
export type { PurgeReport } from './domain/admin/purge/purge.ts'
export type { ReadOptions } from './domain/admin/reading/audited.ts'
export type { ShownMessage } from './domain/admin/reading/message.ts'
export type { OperationReference, ResolveReference } from './domain/admin/reference.ts'
export type { RefusedFilter, RefusedJob } from './domain/admin/refused/list.ts'
export type { AccountAnswer, AccountReference } from './domain/admin/repair/account.ts'
export type { CancelOptions } from './domain/admin/repair/cancel.ts'
export type { FinishAnswer, FinishingJob, FinishRefusal } from './domain/admin/repair/hand-over.ts'
export type { AdoptOptions, ResetCopyOptions } from './domain/admin/repair/move.ts'
export type {
  DiscardedMessage,
  DiscardReference,
  Quarantined,
  QuarantineFilter,
  QuarantineReference,
  RedrivenMessage,
} from './domain/admin/repair/quarantine.ts'
export type { RedriveOptions } from './domain/admin/repair/redrive.ts'
export type { RetireReference } from './domain/admin/repair/retire.ts'
export type { SignalOptions } from './domain/admin/repair/signal.ts'
export type { UndoReference } from './domain/admin/repair/undo.ts'
export type { DeadLetterReference } from './domain/admin/resend/dead-letters.ts'
export type { PublishedEvent, PublishedFilter } from './domain/admin/resend/published.ts'
export type { ResendOptions, ResendReport } from './domain/admin/resend/resending.ts'
export type { JobsFilter, JobsPage, ListedJob } from './domain/admin/search/jobs.ts'
export type { CustomerQuery, FindQuery, Hit, HitCall, Hits } from './domain/admin/search/query.ts'
export type { TimelineEntry } from './domain/admin/timeline/entry.ts'
export type { Timeline, TimelineReference } from './domain/admin/timeline/timeline.ts'
export { EffectRefused, type Refusal, type RefusedEffect } from './domain/effect/failure.ts'
export type { CallFacts } from './domain/effect/options.ts'
export {
  type CallContext,
  type Delivery,
  type EffectOptions,
  found,
  notApplied,
  type Reconciled,
  stillUnknown,
} from './domain/effect/options.ts'
export {
  type AnswerKind,
  type Classified,
  classifyAnswer,
  classifyFailure,
  type ProviderAnswer,
  type ProviderName,
  type ProviderProfile,
  providerKey,
  providers,
} from './domain/effect/provider/index.ts'
export type { ConsumerEvent } from './domain/inbox/events.ts'
export type {
  FailedReceipt,
  Inbox,
  InboxCallOptions,
  InboxMessage,
  InboxOptions,
  LiveInboxOptions,
  Receipt,
} from './domain/inbox/hosted/options.ts'
export type { Identify } from './domain/inbox/message/identity.ts'
export type { Decode, ReceivedMessage } from './domain/inbox/message/message.ts'
export type {
  BatchContext,
  BatchHandler,
  Consumer,
  ConsumerDrainOptions,
  ConsumerHealth,
  ConsumerOptions,
  Handler,
  HandlerContext,
  LiveBatchContext,
  LiveConsumerOptions,
  LiveMessageContext,
} from './domain/inbox/options.ts'
export { type Unprocessable, unprocessable } from './domain/inbox/unprocessable.ts'
export type { Job, JobOfMany, KindHandler, KindOptions, LiveKind, LiveKindOptions, Started } from './domain/job/kind.ts'
export type { KindLimit } from './domain/job/limit.ts'
export type { OutcomeOfRun } from './domain/job/run.ts'
export type {
  LeaseOptions,
  RunOptions,
  StartOptions,
  StepTransactionOptions,
  StopOptions,
} from './domain/job/settings.ts'
export type { StartedMany, StartManyOptions } from './domain/job/start-many.ts'
export type { LiveOp, Op, SignalName, Waited } from './domain/job/step/op.ts'
export type { SignalAnswer } from './domain/job/step/signal.ts'
export type { WorkerEvent } from './domain/job/worker/events.ts'
export type { DrainOptions, WorkableKind, WorkerOptions } from './domain/job/worker/options.ts'
export type { Worker, WorkerHealth } from './domain/job/worker/worker.ts'
export type { CloseOptions } from './domain/lifecycle/create-lifecycle.ts'
export type { OnceHealth } from './domain/lifecycle/health.ts'
export type {
  JobMessage,
  Listener,
  ListenerJob,
  Listeners,
  ListenersHealth,
  ListenOptions,
  LiveListener,
} from './domain/listener/options.ts'
export { currentOutbox } from './domain/operation/current-outbox.ts'
export type { Scope, ScopeInput } from './domain/operation/identity.ts'
export type { Claim, ClaimResult, InTransaction, SucceedOptions } from './domain/operation/inner.ts'
export type { Operation, Outcome, OutcomeOfWork, RejectedOutcome, Succeeded } from './domain/operation/operation.ts'
export type { StatementOptions, TransactionOptions } from './domain/operation/options.ts'
export { type Rejected, rejected } from './domain/operation/rejected.ts'
export type { RouteCounts } from './domain/operation/route-counts.ts'
export type { Outbox } from './domain/outbox/buffer.ts'
export type { Message } from './domain/outbox/message.ts'
export type { OutboxOptions } from './domain/outbox/options.ts'
export type { ProcessFilter } from './domain/process/read.ts'
export type {
  Checkpoint,
  Chunk,
  ChunkContext,
  ChunkOptions,
  LiveChunkContext,
  StreamReference,
} from './domain/progress/chunk.ts'
export { createRelaySteps } from './domain/relay/create-steps.ts'
export type { RelayEvent } from './domain/relay/events.ts'
export type { RelayOptions } from './domain/relay/options.ts'
export type { Relay, RelayHealth } from './domain/relay/relay.ts'
export type { ClaimedBatch, RelaySteps } from './domain/relay/steps.ts'
export type { Horizon, HorizonOptions } from './domain/retention/horizon.ts'
export type { LateRepeatOptions } from './domain/retention/late-options.ts'
export type { Scheduler, SchedulerEvent, SchedulerOptions, Tick } from './domain/schedule/index.ts'
export type { Finding, FindingSource, FindingState } from './domain/standstill/finding.ts'
export type { Pause } from './domain/standstill/pauses.ts'
export type { StandstillFilter, Standstills, StateAdvice } from './domain/standstill/standstills.ts'
export type { LiveWorkContext, WorkContext } from './domain/transaction/context.ts'
export { outside } from './domain/transaction/outside.ts'
export { canonicalJson } from './fingerprint/canonical-value.ts'
export {
  type Fingerprint,
  type FingerprintMode,
  fingerprint,
} from './fingerprint/fingerprint.ts'
export {
  type FingerprintRequest,
  type RequestFingerprintOptions,
  type RequestHeaders,
  requestFingerprint,
} from './fingerprint/request.ts'
export type { LiveOnce } from './live-once.ts'
export { type Once } from './once.ts'
export type { ErrorAbout } from './shared/error-channel.ts'
export { ERRORS, type ErrorCode, type ErrorFacts, isOnceError, OnceError } from './shared/errors.ts'
export type { HorizonSource } from './shared/horizon-source.ts'
export type { Logger } from './shared/logger.ts'
export type { Warning } from './shared/reporter.ts'
export { InvalidPayload, type StandardSchema } from './shared/standard-schema.ts'

/** The members that `LiveKind` had in 0.3.0. */
export type FullKind<Tx, Payload, Result> = DefinedKind<Tx, Payload, Awaited<Result>>
/** A `FullKind` whose `startMany` and `cancel` are optional, for a test double or a wrapper. */
export type Kind<Tx, Payload, Result> = PlainKind<Tx, Payload, Awaited<Result>>
export type { EncryptionKeys } from './encryption/key-ring.ts'
export type { FingerprintSecrets } from './fingerprint/stored.ts'
export type { OnceEvent } from './shared/events/event.ts'
