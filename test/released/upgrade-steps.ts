/** The upgrade steps of the changelog, as a user applies them to the programs of the last release. */
export interface UpgradeStep {
  /** The step, in the words of the changelog. */
  readonly step: string
  /** The path below `test/released/COMMIT`, and a text that the file has exactly once. */
  readonly edits?: readonly (readonly [file: string, from: string, to: string])[]
  /** The names that are gone, by their place in `test/released/COMMIT/surface`. */
  readonly removes?: Readonly<Record<string, string>>
}

export const UPGRADE_STEPS: readonly UpgradeStep[] = [
  {
    step: 'Import `stream`, `streamText` and `streamSSE` from `effectively-once/hono`',
    edits: [['starters/answers/answers.js', "from 'hono/streaming'", "from 'effectively-once/hono'"]],
  },
]
