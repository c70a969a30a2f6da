/** The place of a test follows from the place of its code. */
import { existsSync, readdirSync } from 'node:fs'
import { expect, test } from 'vitest'

/** Folders of test/ that mirror no source. */
const OWN = ['crash', 'package', 'released', 'support', 'vectors']

const entriesOf = (folder: string) => readdirSync(folder, { withFileTypes: true })

test('test/ has no loose files at its top', () => {
  expect(entriesOf('test').filter((entry) => !entry.isDirectory())).toEqual([])
})

test('the first two levels of test/ mirror src/, tools/ and scripts/', () => {
  const folders = entriesOf('test')
    .filter(({ name }) => !OWN.includes(name))
    .flatMap(({ name }) => [
      name,
      ...entriesOf(`test/${name}`)
        .filter((entry) => entry.isDirectory())
        .map((entry) => `${name}/${entry.name}`),
    ])
  expect(folders.filter((folder) => !existsSync(`src/${folder}`) && !existsSync(folder))).toEqual([])
})
