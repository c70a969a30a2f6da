/** The seeded tests that mix features. They have a third size, for `npm run test:release`. */
export const MIXING: readonly string[] = [
  'adapters/stores/postgres/guarded/same-as-plain',
  'domain/admin/nothing-is-left',
  'domain/any-order',
].map((name) => `test/${name}.test.ts`)

/** Test files that `npm test` runs with a sample, and the heavy run with more (./sized.ts). */
export const SIZED: readonly string[] = [
  'adapters/stores/postgres/guarded/random',
  'domain/inbox/random',
  'domain/relay/relay-plan',
  'domain/schedule/schedule',
  'http/fuzz',
  ...['inbox', 'job', 'operation', 'own-store', 'progress', 'retention'].map((name) => `tools/conformance/${name}`),
  'tools/testing/fake-provider',
].map((name) => `test/${name}.test.ts`)
