/** The programs that releases documented, in `test/released/COMMIT`. Importing this file restores them. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, relative } from 'node:path'
import { test } from 'vitest'
import { NEEDS_HISTORY, RELEASES, restoreExamples } from './examples.ts'

/** Empty without the history of git. The importing test file then reports a skipped test. */
export const FROZEN: readonly string[] = restoreExamples() ? RELEASES : []
if (FROZEN.length === 0) test('the programs of earlier releases still run', (context) => context.skip(NEEDS_HISTORY))

/** A program of `run` that matches needs a server that only test/released/servers.release.test.ts starts. */
export const FURTHER_SERVER: RegExp = /KAFKA_BROKERS|MONGODB_URL|SQS_ENDPOINT/

/** The files of a frozen folder, without those that examples/ still has word for word: the tests of the examples run these. */
export function changedIn(frozen: string, today: string): readonly string[] {
  const textOf = (path: string) =>
    existsSync(path) && statSync(path).isFile() ? readFileSync(path, 'utf8') : undefined
  const hasChanged = (name: string) =>
    textOf(`${frozen}/${name}`) !== textOf(`${today}/${name.replace('.suite.', '.test.')}`)
  return readdirSync(frozen).filter(hasChanged)
}

/** A program in a folder of examples/, and its frozen copies if that folder has changed since their release. */
export function versionsOf(example: string): readonly string[] {
  const copies = FROZEN.map((commit) => `test/released/${commit}/projects/${relative('examples', example)}`)
  const hasChanged = (copy: string) => existsSync(copy) && changedIn(dirname(copy), dirname(example)).length > 0
  return [example, ...copies.filter(hasChanged)]
}
