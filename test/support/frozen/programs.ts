/** The programs that the last release documented, in `test/released/COMMIT`. Importing this file restores them. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, relative } from 'node:path'
import { test } from 'vitest'
import { FROZEN, NEEDS_HISTORY, restoreExamples } from './examples.ts'

// Without the history of git the folders are missing, and the importing test file reports a skipped test.
if (!restoreExamples()) test('the programs of the last release still run', (context) => context.skip(NEEDS_HISTORY))

/** A program of `run` that matches needs a server that only test/released/servers.release.test.ts starts. */
export const FURTHER_SERVER: RegExp = /KAFKA_BROKERS|MONGODB_URL|SQS_ENDPOINT/

/** The files of a frozen folder, without those that examples/ still has word for word: the tests of the examples run these. */
export function changedIn(frozen: string, today: string): readonly string[] {
  const textOf = (path: string) =>
    existsSync(path) && statSync(path).isFile() ? readFileSync(path, 'utf8') : undefined
  const hasChanged = (name: string) =>
    textOf(`${frozen}/${name}`) !== textOf(`${today}/${name.replace('.suite.', '.test.')}`)
  return existsSync(frozen) ? readdirSync(frozen).filter(hasChanged) : []
}

/** A program in a folder of examples/, and its frozen copy if that folder has changed since the release. */
export function versionsOf(example: string): readonly string[] {
  const copy = `${FROZEN}/projects/${relative('examples', example)}`
  return existsSync(copy) && changedIn(dirname(copy), dirname(example)).length > 0 ? [example, copy] : [example]
}
