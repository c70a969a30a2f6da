/** The upgrade steps of the changelog, as a user applies them to the programs of the last release. */
export interface UpgradeStep {
  /** The step, in the words of the changelog. */
  readonly step: string
  /** The path below `test/released/COMMIT`, and a text that the file has exactly once. */
  readonly edits: readonly (readonly [file: string, from: string, to: string])[]
}

export const UPGRADE_STEPS: readonly UpgradeStep[] = [
  {
    step: 'A call with an amount needs a direction, so the type of that direction must not include `undefined`.',
    edits: [['run/payouts.ts', "= CallFacts['direction']", "= NonNullable<CallFacts['direction']>"]],
  },
  {
    step: 'Set `publicOnly: false` for an internal receiver.',
    edits: [
      ['run/send-webhook.ts', 'publicOnly: true', 'publicOnly: false'],
      ['starters/checkout/merchant.ts', 'publicOnly: true', 'publicOnly: false'],
    ],
  },
]
