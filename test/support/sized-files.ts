/** The seeded tests that mix features, variants of a suite, and long runs. They have a third size, for `npm run test:release`. */
export const THREE_SIZES: readonly string[] = [
  'adapters/stores/postgres/job/turns.heavy',
  'adapters/stores/postgres/guarded/same-as-plain.heavy',
  'adapters/stores/postgres-js/same-as-plain',
  'adapters/stores/mongodb/same-as-plain/mongoose.heavy',
  'adapters/stores/postgres/isolation.heavy',
  'tools/conformance/postgres-js',
  'admin/nothing-is-left.heavy',
  'domain/any-order.heavy',
  'domain/books-balance.heavy',
  'domain/job/family/matrix.heavy',
  'adapters/stores/mongodb/job/once.heavy',
  'adapters/stores/postgres/guarded/random',
  'crash/transaction-shared-connections.heavy',
  'adapters/stores/cosmos/crash.heavy',
  'domain/relay/relay-plan',
  'http/fuzz.heavy',
  'tools/explore/right-job.heavy',
  'package/explored-manual.heavy',
  'package/explored-subscriptions.heavy',
  // In the release run these take only the cases that the heavy run leaves out.
  'domain/effect/real-clients.heavy',
  'package/starters.heavy',
  'released/mongodb-database.heavy',
  'released/programs.heavy',
].map((name) => `test/${name}.test.ts`)

/** Test files that `npm test` runs with a sample, and the heavy run with more (./sized.ts). */
export const SIZED: readonly string[] = [
  'domain/inbox/random',
  'domain/schedule/schedule',
  ...['inbox', 'job', 'operation', 'progress', 'retention'].map((name) => `tools/conformance/${name}`),
].map((name) => `test/${name}.test.ts`)

/**
 * Test files that prove their claims on PostgreSQL in CI, and repeat them on PGlite, MongoDB or in memory in the release run.
 * A quick file chooses its stores with `sized`, and ./further-stores.ts divides a heavy one.
 */
export const FURTHER_STORES: readonly string[] = [
  'admin/acts',
  'admin/auto-purge.heavy',
  'admin/bulk.heavy',
  'admin/comparison/compare.heavy',
  'admin/evidence/evidence.heavy',
  'admin/gauges/sampler',
  'admin/inspection/failure-locations.heavy',
  'admin/pause/pause.heavy',
  'admin/refused/refused.heavy',
  'admin/repair/restore-runbook.heavy',
  'admin/repair/restored.heavy',
  'admin/resend/history.heavy',
  'admin/resend/reading.heavy',
  'admin/search/find.heavy',
  'admin/search/jobs.heavy',
  'admin/search/messages.heavy',
  'admin/timeline/timeline.heavy',
  'domain/job/cancel/cancel.heavy',
  'domain/job/ending/ending.heavy',
  'domain/job/family/family.heavy',
  'domain/job/limit/limit.heavy',
  'domain/job/run-order/run-order.heavy',
  'domain/job/schema.heavy',
  'domain/job/start-many.heavy',
  'domain/job/step/compensation.heavy',
  'domain/job/step/failures.heavy',
  'domain/job/batch/batch.heavy',
  'domain/job/wait/wait.heavy',
  'domain/lifecycle/work.heavy',
  'domain/prefetch-on-pools.heavy',
  'domain/standstill/healthy-rows',
  'domain/standstill/list-states',
  'http/flows/run-mode.heavy',
  'http/flows/scenarios.heavy',
  'http/form/forms.heavy',
  'http/webhook/former-event-ids.heavy',
  'http/webhook/two-routes.heavy',
].map((name) => `test/${name}.test.ts`)
