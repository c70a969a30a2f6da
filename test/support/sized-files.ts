/** The seeded tests that mix features, and variants of a suite. They have a third size, for `npm run test:release`. */
export const MIXING: readonly string[] = [
  'adapters/stores/postgres/guarded/same-as-plain',
  'adapters/stores/postgres-js/same-as-plain',
  'tools/conformance/postgres-js',
  'domain/admin/nothing-is-left',
  'domain/any-order',
].map((name) => `test/${name}.test.ts`)

/** Test files that `npm test` runs with a sample, and the heavy run with more (./sized.ts). */
export const SIZED: readonly string[] = [
  'adapters/stores/postgres/guarded/random',
  'domain/admin/acts',
  'domain/gauges/sampler',
  'domain/inbox/random',
  'domain/relay/relay-plan',
  'domain/schedule/schedule',
  'domain/standstill/list-states',
  'http/fuzz',
  ...['inbox', 'job', 'operation', 'own-store', 'progress', 'retention'].map((name) => `tools/conformance/${name}`),
  'tools/testing/fake-provider',
].map((name) => `test/${name}.test.ts`)
