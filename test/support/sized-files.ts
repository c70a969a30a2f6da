/** The seeded tests that mix features, variants of a suite, and long runs. They have a third size, for `npm run test:release`. */
export const THREE_SIZES: readonly string[] = [
  'adapters/stores/postgres/guarded/same-as-plain',
  'adapters/stores/postgres-js/same-as-plain',
  'adapters/stores/mongodb/same-as-plain/mongoose.heavy',
  'adapters/stores/postgres/isolation.heavy',
  'tools/conformance/postgres-js',
  'admin/nothing-is-left',
  'domain/any-order',
  'domain/books-balance',
  'admin/acts',
  'domain/standstill/list-states',
  'adapters/stores/mongodb/job/once.heavy',
  'adapters/stores/postgres/guarded/random',
  'crash/guard-shared-connections.heavy',
  'adapters/stores/cosmos/crash.heavy',
  'domain/relay/relay-plan',
  'http/fuzz',
].map((name) => `test/${name}.test.ts`)

/** Test files that `npm test` runs with a sample, and the heavy run with more (./sized.ts). */
export const SIZED: readonly string[] = [
  'admin/gauges/sampler',
  'domain/inbox/random',
  'domain/standstill/healthy-rows',
  'domain/schedule/schedule',
  ...['inbox', 'job', 'operation', 'own-store', 'progress', 'retention'].map((name) => `tools/conformance/${name}`),
  'tools/testing/fake-provider',
].map((name) => `test/${name}.test.ts`)
