/** The pairs of the zoo: the drill's verdict and advice on each mistake, and the window in which it shows. The twin passes. */

export interface Pair {
  /** `NAME.ts` has the mistake, `NAME.fixed.ts` is its twin. */
  readonly name: string
  readonly verdict: 'DUPLICATE' | 'LOST' | 'STUCK' | 'RESPONSE DIFFERS' | 'ACCEPTED'
  readonly window: string
  /** The cause that the report must name: a section of docs/operate/drill-findings.md. */
  readonly advice: string
}

export const pairs: readonly Pair[] = [
  { name: 'ack-before-commit', verdict: 'LOST', window: 'kill after amqp:1:ack', advice: 'answer-before-commit' },
  { name: 'cached-500', verdict: 'STUCK', window: 'deadlock before sql:2:insert into orders', advice: 'stored-error' },
  {
    name: 'check-then-insert',
    verdict: 'DUPLICATE',
    window: 'delivered twice before sql:2:insert into orders',
    advice: 'missing-unique-index',
  },
  {
    name: 'claim-without-lease',
    verdict: 'STUCK',
    window: 'kill after sql:1:insert into runs',
    advice: 'claim-without-a-lease',
  },
  {
    name: 'commit-then-publish',
    verdict: 'LOST',
    window: 'kill before amqp:1:publish order-created',
    advice: 'publish-outside-the-transaction',
  },
  {
    name: 'completion-by-id',
    verdict: 'DUPLICATE',
    window: 'paused beyond the lease before sql:3:update jobs',
    advice: 'expired-lock',
  },
  { name: 'cursor-by-max-id', verdict: 'LOST', window: 'delivered in another order', advice: 'order-of-deliveries' },
  {
    name: 'delta-without-row',
    verdict: 'DUPLICATE',
    window: 'kill after sql:1:update accounts',
    advice: 'repeat-not-recognized',
  },
  {
    name: 'half-a-retry',
    verdict: 'LOST',
    window: 'serialization failure before sql:4:insert into payouts',
    advice: 'partial-retry',
  },
  {
    name: 'lease-without-fence',
    verdict: 'DUPLICATE',
    window: 'paused beyond the lease before sql:3:insert into payouts',
    advice: 'expired-lock',
  },
  {
    name: 'lock-released-on-error',
    verdict: 'DUPLICATE',
    window: 'answer lost after sql:2:update wallets',
    advice: 'separate-commits',
  },
  {
    name: 'mail-not-awaited',
    verdict: 'LOST',
    window: 'connection reset before socket:1:send mail',
    advice: 'answer-before-commit',
  },
  {
    name: 'mark-before-publish',
    verdict: 'LOST',
    window: 'kill before amqp:1:publish events',
    advice: 'publish-outside-the-transaction',
  },
  {
    name: 'mark-in-another-transaction',
    verdict: 'LOST',
    window: 'kill after sql:1:insert into processed',
    advice: 'separate-commits',
  },
  {
    name: 'nack-without-requeue',
    verdict: 'LOST',
    window: 'connection reset before sql:1:insert into refunds',
    advice: 'nack-without-requeue',
  },
  {
    name: 'nested-transaction-commits',
    verdict: 'DUPLICATE',
    window: 'kill before sql:7:COMMIT',
    advice: 'another-connection',
  },
  {
    name: 'new-key-on-retry',
    verdict: 'DUPLICATE',
    window: 'kill after http:POST /v1/charges',
    advice: 'call-with-a-new-key',
  },
  {
    name: 'no-provider-key',
    verdict: 'DUPLICATE',
    window: 'kill after http:POST /v1/charges',
    advice: 'call-without-a-key',
  },
  {
    name: 'provider-in-transaction',
    verdict: 'DUPLICATE',
    window: 'kill before sql:4:COMMIT',
    advice: 'call-with-a-new-key',
  },
  {
    name: 'publish-before-commit',
    verdict: 'DUPLICATE',
    window: 'kill before sql:3:COMMIT',
    advice: 'publish-outside-the-transaction',
  },
  {
    name: 'publish-without-id',
    verdict: 'DUPLICATE',
    window: 'answer lost after amqp:1:publish points',
    advice: 'message-without-a-stable-id',
  },
  {
    name: 'query-not-in-fingerprint',
    verdict: 'ACCEPTED',
    window: 'other payload under the same key',
    advice: 'key-without-payload-check',
  },
  {
    name: 'random-key',
    verdict: 'DUPLICATE',
    window: 'kill after sql:1:insert into payouts',
    advice: 'new-key-on-each-try',
  },
  {
    name: 'redis-lock-expires',
    verdict: 'DUPLICATE',
    window: 'paused beyond the lease before sql:3:insert into credits',
    advice: 'expired-lock',
  },
  {
    name: 'redis-lock-taken-for-done',
    verdict: 'LOST',
    window: 'kill after redis:1:SET NX',
    advice: 'lock-taken-for-done',
  },
  {
    name: 'relay-without-confirms',
    verdict: 'LOST',
    window: 'connection reset before amqp:1:publish signed-up',
    advice: 'publish-without-confirm',
  },
  {
    name: 'repeat-skips-publish',
    verdict: 'LOST',
    window: 'kill after sql:4:COMMIT',
    advice: 'publish-outside-the-transaction',
  },
  {
    name: 'response-before-commit',
    verdict: 'LOST',
    window: 'kill before sql:3:COMMIT',
    advice: 'answer-before-commit',
  },
  {
    name: 'savepoint-hides-failure',
    verdict: 'LOST',
    window: 'deadlock before sql:3:insert into tickets',
    advice: 'swallowed-error',
  },
  {
    name: 'scope-without-tenant',
    verdict: 'LOST',
    window: 'delivery 2 behind delivery 1',
    advice: 'key-without-scope',
  },
  { name: 'shared-marks', verdict: 'LOST', window: 'delivery 2 behind delivery 1', advice: 'key-without-scope' },
  {
    name: 'swallowed-error',
    verdict: 'LOST',
    window: 'serialization failure before sql:3:update customers',
    advice: 'swallowed-error',
  },
  {
    name: 'timestamp-in-key',
    verdict: 'DUPLICATE',
    window: 'kill after sql:1:insert into invoices',
    advice: 'new-key-on-each-try',
  },
  { name: 'transfer-without-key', verdict: 'DUPLICATE', window: 'delivered again', advice: 'repeat-not-recognized' },
  {
    name: 'ttl-shorter-than-redelivery',
    verdict: 'DUPLICATE',
    window: 'delivered again after retention',
    advice: 'short-retention',
  },
  {
    name: 'webhook-noted-first',
    verdict: 'LOST',
    window: 'deadlock before sql:2:update plans',
    advice: 'separate-commits',
  },
]
