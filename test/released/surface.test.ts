/** The names that earlier releases had, from `test/released/COMMIT/surface`. A name may be deprecated, but not removed. */
import { beforeAll, describe, expect, test } from 'vitest'
import { commandsOf, exportsOf, membersOf, type Names, readNames } from '../../scripts/docs/surface.ts'
import { run } from '../../tools/cli/run.ts'
import { command } from '../support/built.ts'
import { RELEASES } from '../support/frozen/examples.ts'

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

  test.each(RELEASES)('all of %s are still there', (commit) => {
    const gone = Object.entries(readNames(`test/released/${commit}/surface/${file}.txt`)).flatMap(([place, names]) =>
      place in today ? names.filter((name) => !today[place]?.includes(name)).map((name) => `${place}: ${name}`) : place,
    )
    expect(gone).toEqual([])
  })
})
