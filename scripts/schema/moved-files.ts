/** A released migration is never edited, so its comments name source files by the paths that they had at that release. */
import { existsSync } from 'node:fs'

const STORE = 'src/contracts/store'
const MOVED: Readonly<Record<string, string>> = {
  [`${STORE}/call-hashes.ts`]: 'src/domain/stored/call-hashes.ts',
  [`${STORE}/left-steps.ts`]: `${STORE}/effect/uncompensated-steps.ts`,
  [`${STORE}/refused.ts`]: `${STORE}/effect/refused-work.ts`,
  [`${STORE}/signal.ts`]: `${STORE}/job/signal.ts`,
  'src/domain/effect/evidence.ts': 'src/domain/effect/repair-evidence.ts',
  'src/domain/inbox/stored-result.ts': 'src/domain/inbox/message/stored-result.ts',
  'src/fingerprint/members/sealed.ts': 'src/fingerprint/members/encrypted-digests.ts',
}

/** @throws {Error} The text names a source file that does not exist. */
export function withPresentPaths(text: string): string {
  return text.replaceAll(/\bsrc\/[\w/-]+\.ts\b/g, (named) => {
    const path = MOVED[named] ?? named
    if (!existsSync(path))
      throw new Error(`a migration names ${named}: give its present path in scripts/schema/moved-files.ts`)
    return path
  })
}
