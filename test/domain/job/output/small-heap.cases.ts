/** Output and results within their limits, in processes with a small heap. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { migratedDatabase } from '../../../support/database.ts'
import { programOf } from '../../../support/processes/program.ts'

interface Size {
  readonly heapMb: number
  readonly answers: number
  readonly tokens: number
  /** Of 1 MB each. */
  readonly pages: number
}

export function smallHeapCases({ heapMb, answers, tokens, pages }: Size): void {
  async function onDatabase() {
    const database = await migratedDatabase()
    onTestFinished(() => database.drop())
    const node = [`--max-old-space-size=${heapMb}`, '--expose-gc', await programOf('large-output.ts')]
    return async (scene: string, ...given: unknown[]): Promise<unknown> =>
      JSON.parse(
        (await promisify(execFile)(process.execPath, [...node, scene, database.url, ...given.map(String)])).stdout,
      )
  }

  test(`${answers} followers read ${answers} answers of ${tokens} tokens at once`, async () => {
    const run = await onDatabase()
    const places = (await run('answers', answers, tokens)) as string[]
    expect(await run('follow', ...places)).toEqual(Array(answers).fill(tokens))
  })

  test(`a job fetches and drops ${pages} MB of results, and replays them after a failure`, async () => {
    const run = await onDatabase()
    expect(await run('import', pages)).toMatchObject({ end: { value: pages * 1_000_000 }, calls: pages })
  })

  test('an open stream of tokens holds less than three times its bytes, although its caller reads nothing', async () => {
    const run = await onDatabase()
    expect(await run('stream', tokens)).toBeLessThan(3)
  })
}
