/** The upgrade steps of the changelog, as a user applies them to the programs of the last release. */
export interface UpgradeStep {
  /** The step, in the words of the changelog. */
  readonly step: string
  /** The path below `test/released/COMMIT`, and a text that the file has exactly once. */
  readonly edits: readonly (readonly [file: string, from: string, to: string])[]
}

export const UPGRADE_STEPS: readonly UpgradeStep[] = [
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
]
