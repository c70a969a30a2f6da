/**
 * The door `effectively-once/testing`: conformance suites for authors of a store or a broker adapter, the in-memory
 * reference of both, and private servers for tests.
 *
 * @module
 */

export { type MemoryBroker, type MemoryBrokerOptions, memoryBroker } from '../../adapters/brokers/memory/index.ts'
export { type MemoryStore, type MemoryTx, memory } from '../../adapters/stores/memory/index.ts'
export {
  type BrokerCase,
  type BrokerHarness,
  type BrokerSetup,
  brokerConformance,
} from '../../contracts/broker/conformance/index.ts'
export { eraseCases } from '../../contracts/store/conformance/erase.cases.ts'
export type { OpenStore, StoreHarness } from '../../contracts/store/conformance/harness.ts'
export { inboxCases } from '../../contracts/store/conformance/inbox.cases.ts'
export { inboxWaitingCases } from '../../contracts/store/conformance/inbox-waiting.cases.ts'
export { jobCases } from '../../contracts/store/conformance/job.cases.ts'
export { operationCases } from '../../contracts/store/conformance/operation.cases.ts'
export { outboxCases } from '../../contracts/store/conformance/outbox.cases.ts'
export { progressCases } from '../../contracts/store/conformance/progress.cases.ts'
export { retentionCases } from '../../contracts/store/conformance/retention.cases.ts'
export type { Store } from '../../contracts/store/store.ts'
export type { Capabilities, ConformanceCase } from '../../shared/conformance.ts'
export {
  type DrillOptions,
  type DrillProgress,
  type DrillResult,
  drillToken,
} from '../drill/drill.ts'
export {
  type Count,
  type Delivery,
  type DrillFile,
  type DrillPlace,
  type DrillProvider,
  type DrillWorld,
  defineDrill,
  type JobDelivery,
  type MessageDelivery,
  type RequestDelivery,
  type Started,
} from '../drill/file/format.ts'
export { writeReports as writeDrillReports } from '../drill/report/files.ts'
export { DrillRefused } from '../drill/resources/refuse.ts'
export type { EndedEarly, WindowResult, WindowStatus } from '../drill/result.ts'
export type { Verdict } from '../drill/run/judge.ts'
export { assertPassed, drill, replayDrill } from '../drill/runner/in-tests.ts'
export {
  type FakeProvider,
  type FakeProviderOptions,
  fakeProvider,
  type HeldFilter,
  type HeldRequest,
  PROVIDER_FAULTS,
  type ProviderEffect,
  type ProviderFault,
  type ProviderFaultKind,
  type ProviderKeys,
  type ProviderLookUp,
  type ProviderRequest,
  type ProviderState,
  type RemoteProvider,
  remoteProvider,
  type SeededFaults,
  type WaitOptions,
} from './provider/index.ts'
export {
  freePort,
  type PostgresService,
  type PostgresServiceOptions,
  startPostgres,
} from './services/postgres.ts'
export {
  obtainRabbit,
  type RabbitObtained,
  type RabbitService,
  type RabbitServiceOptions,
  startRabbit,
} from './services/rabbitmq.ts'
export { type ArmedFault, type HeldBytes, type TcpProxy, type TcpProxyOptions, tcpProxy } from './services/tcp-proxy.ts'
