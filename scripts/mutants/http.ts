/** Mutants of guarded routes and fingerprints: the timing of responses, access to them, and the equality of requests. */
import { inFile, type Mutant } from './mutant.ts'

const SCENARIOS = 'test/http/flows/scenarios.test.ts'
const FAILURES = 'test/http/failures.test.ts'
const REQUEST = 'test/fingerprint/request.test.ts'
const on = (name: string): string => `routes on memory node ${name}`

export const httpMutants: readonly Mutant[] = [
  ...inFile('src/http/node/held-response.ts', {
    'injected-refusal-without-a-body': [
      'args[0] === this.#replacement',
      'false',
      'test/http/node/without-socket.test.ts',
      "inject a refusal in place of the handler's response has its body and its length",
    ],
    'response-sent-before-the-commit': [
      'headers: headerList(response), body } })',
      'headers: headerList(response), body } })\n    this.release()',
      FAILURES,
      'R09: the answer stays in the process until the COMMIT was answered',
    ],
  }),
  ...inFile('src/adapters/frameworks/nestjs/controller-check.ts', {
    'decorator-without-a-guard-runs': [
      'if (!mayFollow) throw',
      'if (false) throw',
      'test/adapters/frameworks/nestjs-module.test.ts',
      'only a class without it fails',
    ],
  }),
  ...inFile('src/adapters/frameworks/nestjs/decorated-handler-registry.ts', {
    'traced-handler-runs-unguarded': [
      'isSameRoute(method, handler)',
      'method === handler',
      'test/adapters/frameworks/nestjs-module.test.ts',
      'keeps its guard after tracing',
    ],
  }),
  ...inFile('src/adapters/frameworks/fastify/plugin.ts', {
    'route-before-the-plugin-runs-unguarded': [
      "rootOf(app).addHook('onRequest', refuseMissedRoute)",
      '',
      'test/adapters/frameworks/fastify-plugin.test.ts',
      'added before the plugin had loaded is refused',
    ],
  }),
  ...inFile('src/http/node/exchange.ts', {
    'body-events-outside-the-transaction': [
      'if (!raw.readableEnded) bindEvents(raw)',
      '',
      'test/http/guarded-pool.heavy.test.ts',
      'continues from the end of a late body',
    ],
  }),
  ...inFile('src/patches/http/deferred-socket-close.ts', {
    'connection-cut-before-the-answer-has-left': [
      "connection[CUT] = 'later'",
      'connection[CUT] = undefined',
      SCENARIOS,
      'routes on memory express 5 a second answer or an error after the first answer is dropped',
    ],
    'empty-answer-stored-for-a-caller-that-hangs-up': [
      'holder.connectionCloses(error)',
      'void error',
      SCENARIOS,
      'routes on memory koa SC19, B03: a caller that hangs up (end) in the moment of the answer',
    ],
  }),
  ...inFile('src/domain/job/owner/save-after-outage.ts', {
    'told-answers-held-without-bound': [
      'if (heldBytes + bytes > HELD_BYTES_MAX) return undefined',
      '',
      'test/http/reports/outage.heavy.test.ts',
      'T6: answers that wait to be stored are bounded',
    ],
  }),
  ...inFile('src/http/response/replay.ts', {
    'decrypted-before-authorised': [
      "  if (decision !== true) return { kind: 'forbidden' }",
      '',
      SCENARIOS,
      on('T3: rights that were withdrawn end the replay before anything stored is revealed'),
    ],
    'mismatch-gets-the-stored-answer': [
      '  refuseOther(record, asked.fingerprint, engine.secrets)\n',
      '',
      SCENARIOS,
      on('R03, I4, SC10: the key with another body, query or path parameter is refused'),
    ],
  }),
  ...inFile('src/domain/operation/response.ts', {
    'set-cookie-replayed': [
      'const KEPT: ReadonlySet<string> = new Set([',
      "const KEPT: ReadonlySet<string> = new Set([\n  'set-cookie',",
      SCENARIOS,
      on('SC15, T2: cookies and headers of one moment are sent once and not replayed'),
    ],
    'too-many-requests-stored': [
      '401, 403, 407, 408, 425, 429]',
      '401, 403, 407, 408, 425]',
      SCENARIOS,
      on('R13, T5, B06: 429 releases the key'),
    ],
  }),
  ...inFile('src/http/response/commit-decision.ts', {
    'server-error-stored-for-ever': [
      'if (!isFinalStatus(status)) return',
      'if (status < 500 && !isFinalStatus(status)) return',
      SCENARIOS,
      on('R13, T5, B06: 500 releases the key'),
    ],
    'writes-of-a-refusal-kept': [
      "policy.storeIf(status) ? 'reject' : 'release'",
      "policy.storeIf(status) ? 'commit' : 'release'",
      SCENARIOS,
      on('R13, SC14: 409 is final: stored and replayed, its writes rolled back'),
    ],
  }),
  ...inFile('src/domain/operation/expired/expired-key.ts', {
    'key-from-before-the-retention-runs': [
      "if (settings.whenExpired === 'report') {",
      'if (true) {',
      SCENARIOS,
      on('a time-ordered key from before the retention is refused if the route checks that'),
    ],
  }),
  ...inFile('src/http/flows/create-attempt.ts', {
    'route-left-out-of-the-scope': [
      'route === undefined ? tenant : [...tenant, route]',
      'tenant',
      SCENARIOS,
      on('R02, SC12: the key on another route is another operation'),
    ],
  }),
  ...inFile('src/http/routes/stored-names.ts', {
    'renamed-route-forgets-its-keys': [
      '(names[0] ?? operation)',
      'operation',
      'test/http/routes/route-names.test.ts',
      'two spellings that start at once agree on one name',
    ],
    'former-names-of-a-route-ignored': [
      'names.filter((other) => other !== name)',
      '[]',
      'test/http/routes/route-names.test.ts',
      'records under each name from before table file 0015 are found',
    ],
  }),
  ...inFile('src/client/classify-answer.ts', {
    'formatted-refusal-ends-doubt': [
      "if (rule !== undefined && rule !== 'refused') return false",
      '',
      'test/http/flows/first-deployment.test.ts',
      'the client stays in doubt after an error handler',
    ],
  }),
  ...inFile('src/http/request/double-submit.ts', {
    'refusal-of-a-double-submit-stored': [
      'storeIf: () => false',
      'storeIf: () => true',
      'test/http/flows/first-deployment.test.ts',
      'a refused request without a key may be sent again at once',
    ],
  }),
  ...inFile('src/http/handler/unprotected-writes.ts', {
    'late-read-after-a-timeout-answer-is-sent': [
      'work.allowsLateReads = isRefusal(status)',
      'work.allowsLateReads = true',
      'test/adapters/stores/postgres/guarded/late-queries.test.ts',
      'a read is refused too',
    ],
  }),
  ...inFile('src/domain/operation/stored-response.ts', {
    'unknown-format-guessed-at': [
      'READERS.get(buffer[0] ?? 0)',
      'READERS.get(1)',
      'test/http/stored.test.ts',
      'R41: bytes of a format that this release does not know are not guessed at',
    ],
  }),
  ...inFile('src/encryption/cipher.ts', {
    'tag-of-an-encrypted-answer-not-checked': [
      'decipher.update(bytes.subarray(start.byteLength, -TAG_BYTES)), decipher.final()]',
      'decipher.update(bytes.subarray(start.byteLength, -TAG_BYTES))]',
      'test/http/stored.test.ts',
      'T2: no bit of an encrypted answer can be changed, and none of it can be cut off',
    ],
  }),
  ...inFile('src/patches/http/request-overlay.ts', {
    'copy-of-a-body-has-another-length': [
      'chunk === null && size === length ? bytes : undefined',
      'bytes',
      'test/http/node/node-internals.test.ts',
      'is whole for guard and parser',
    ],
  }),
  ...inFile('src/fingerprint/request.ts', {
    'query-left-out-of-the-fingerprint': [
      "lengthPrefixed(sortedByName(formPairs(Buffer.from(query, 'utf8'))).flat()),",
      'lengthPrefixed([]),',
      REQUEST,
      'SC12: /o?a=1&b is not /o?a=1',
    ],
    'names-of-the-query-not-prefixed': [
      "lengthPrefixed(sortedByName(formPairs(Buffer.from(query, 'utf8'))).flat()),",
      "sortedByName(formPairs(Buffer.from(query, 'utf8'))).flat().join(''),",
      REQUEST,
      'SC12: /o?aa=b is not /o?a=ab',
    ],
    'method-left-out-of-the-fingerprint': [
      '    request.method.toUpperCase(),\n    path,',
      "    '',\n    path,",
      'test/fingerprint/request.test.ts',
      'the form of the hash input is pinned: stored fingerprints stay valid',
    ],
  }),
]
