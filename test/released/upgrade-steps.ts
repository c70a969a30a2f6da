/** The upgrade steps of the changelog, as a user applies them to the programs of the last release. */
export interface UpgradeStep {
  /** The step, in the words of the changelog. */
  readonly step: string
  /** The path below `test/released/COMMIT`, and a text that the file has exactly once. */
  readonly edits?: readonly (readonly [file: string, from: string, to: string])[]
  /** The names that are gone, by their place in `test/released/COMMIT/surface`. */
  readonly removes?: Readonly<Record<string, string>>
}

const ROUTE_CONTEXTS = 'AtomicHandlerContext HandlerContext RunHandlerContext'

export const UPGRADE_STEPS: readonly UpgradeStep[] = [
  {
    step: 'Update Node.js to 26. Its types have no `JsonWebKey` in `node:crypto`.',
    edits: [
      ['run/inbox-pubsub.ts', 'type JsonWebKey', 'type webcrypto'],
      ['run/inbox-pubsub.ts', '[] as JsonWebKey[]', '[] as (webcrypto.JsonWebKey & { kid: string })[]'],
    ],
  },
  {
    step: '`facts.amount` without `direction` does not compile. Add `direction`.',
    edits: [['run/payouts.ts', "= CallFacts['direction']", "= NonNullable<CallFacts['direction']>"]],
  },
  {
    step: 'Set `publicOnly: false` for an internal receiver or a local stand-in.',
    edits: [
      ['run/send-webhook.ts', 'publicOnly: true', 'publicOnly: false'],
      ['starters/checkout/merchant.ts', 'publicOnly: true', 'publicOnly: false'],
    ],
  },
  {
    step: 'Each type has one name. Take the one that the changelog gives.',
    removes: {
      'effectively-once types': `BatchContext BatchHandler ChunkContext ConsumerOptions FullKind Handler HandlerContext InboxOptions
        Kind KindOptions Listener LiveStepOptions Once OnceAdmin Op WorkContext`,
      'effectively-once/express types': ROUTE_CONTEXTS,
      'effectively-once/fastify types': ROUTE_CONTEXTS,
      'effectively-once/fetch types': ROUTE_CONTEXTS,
      'effectively-once/hono types': ROUTE_CONTEXTS,
      'effectively-once/koa types': ROUTE_CONTEXTS,
      'effectively-once/node types': ROUTE_CONTEXTS,
      'effectively-once/nestjs types': `${ROUTE_CONTEXTS} FullHandlerContext`,
      'effectively-once/testing types': 'LiveExploredEnd LiveExploreOptions LiveOutsideEvent',
      'effectively-once/webhooks types': 'WebhookContext',
    },
  },
  {
    step: 'Call the functions for operators on `once.admin`.',
    removes: {
      once: 'accountFor discardMessages history purge quarantined redrive redriveMessages resolve unaccounted unfinished',
    },
  },
  {
    step: 'Give `op.effect` a `provider` or `classify`, and let it classify the call.',
    removes: {
      'effectively-once values': 'classifyAnswer classifyFailure',
      'effectively-once types': 'Classified ProviderAnswer',
    },
  },
  {
    step: 'Only the stores of this package have `jobs` and the parts for operators. Remove them from your own store.',
    removes: {
      'effectively-once/testing types': 'CallStore Eraser Inspector JobPart MoveStore RepairStore',
      'effectively-once/testing values': 'eraseCases jobCases',
    },
  },
]
