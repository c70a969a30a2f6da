/** The check of `joinPool` at the start. */
import { expect, onTestFinished, test } from 'vitest'
import { joinPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { libraries, NAMES } from './library.ts'
import { pool, url } from './stage.ts'

const file = './bypassing.mjs'
const { bypassing } = (await import(file)) as {
  bypassing: Record<string, (url: string) => Promise<[library: object, close: () => Promise<void>]>>
}

function onWarning(listener: (line: string) => void): void {
  createOnce({
    store: postgres(pool),
    onEvent: (event) => {
      if (event.event === 'warning') listener(`${event.code}: ${event.message}`)
    },
  })
}

export function trialCases(): void {
  test.for(NAMES)('%s as it is installed gets no warning', async (name) => {
    const warnings: string[] = []
    onWarning((line) => warnings.push(line))
    const library = await libraries.open[name](pool, url)
    await library.transaction((tx) => library.rows('select 1 as one', tx))
    await library.close?.()
    expect(warnings).toEqual([])
  })

  test('the check opens no connection, and shows nothing to hooks and loggers', async () => {
    const seen: string[] = []
    const hooks = { beforeConnect: () => seen.push('connect'), beforeQuery: () => seen.push('query') }
    const library = await libraries.open.Sequelize(pool, url, { hooks, logging: (line: string) => seen.push(line) })
    await pool.query('select 1')
    await library.close?.()
    expect(seen).toEqual([])
  })

  test.for(Object.entries(bypassing))('a bypass of the replaced methods is reported: %s', async ([name, open]) => {
    const warning = new Promise<string>(onWarning)
    const [library, close] = await open(url)
    onTestFinished(close)
    expect(joinPool(library, pool)).toBe(library)
    expect(await warning).toContain(`library-changed: ${name.split(' ')[0]} bypasses`)
  })
}
