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
