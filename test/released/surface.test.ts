/** The names that the last release had, from `test/released/COMMIT/surface`. A name is removed only by an upgrade step. */
import { beforeAll, describe, expect, test } from 'vitest'
import { commandsOf, exportsOf, membersOf, type Names, readNames } from '../../scripts/docs/surface.ts'
import { run } from '../../tools/cli/run.ts'
import { command } from '../support/built.ts'
import { FROZEN } from '../support/frozen/examples.ts'
import { UPGRADE_STEPS } from './upgrade-steps.ts'

/** In this process, because twenty processes would take seconds. */
async function help(words: readonly string[]): Promise<string> {
  const lines: string[] = []
  const print = (text: string) => void lines.push(text)
  const signal = new AbortController().signal
  await run([...words, '--help'], '0', { out: print, err: print, progress: print, env: {}, cwd: '.', signal })
  return lines.join('\n')
}

describe.each([
  { file: 'exports', read: () => exportsOf('.') },
  { file: 'members', read: () => membersOf('.') },
  { file: 'commands', read: () => commandsOf(help) },
])('$file', ({ file, read }) => {
  let today: Names
  beforeAll(async () => {
    command()
    today = await read()
  })

  test('exactly those are gone that an upgrade step removes', () => {
    const released = readNames(`${FROZEN}/surface/${file}.txt`)
    const gone = Object.entries(released).flatMap(([place, names]) =>
      place in today ? names.filter((name) => !today[place]?.includes(name)).map((name) => `${place}: ${name}`) : place,
    )
    const removed = UPGRADE_STEPS.flatMap(({ removes = {} }) => Object.entries(removes))
      .filter(([place]) => place in released)
      .flatMap(([place, names]) => names.split(/\s+/).map((name) => `${place}: ${name}`))
    expect(gone.sort()).toEqual(removed.sort())
  })
})
