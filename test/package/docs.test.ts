import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { describe, expect, test } from 'vitest'
import { errorsDoc } from '../../scripts/docs/errors-doc.ts'
import { exampleFiles, examplesOf } from '../../scripts/docs/examples.ts'
import { withExtracts } from '../../scripts/docs/extracts.ts'
import { anchorsOf, fencesOf, linksOf } from '../../scripts/docs/markdown.ts'
import { ERRORS } from '../../src/shared/errors.ts'

const MANUAL = exampleFiles().filter((page) => page.startsWith('docs/'))

describe('documents', () => {
  test('docs/errors.md has every code of the table and no other', () => {
    const text = readFileSync('docs/errors.md', 'utf8')
    const headings = [...text.matchAll(/^## (.+)$/gm)].map(([, code]) => code)
    expect(headings).toEqual(Object.keys(ERRORS))
    expect(text).toBe(errorsDoc())
  })

  test('every code leads to its heading in docs/errors.md', () => {
    const anchors = anchorsOf(readFileSync('docs/errors.md', 'utf8'))
    expect(Object.keys(ERRORS).filter((code) => !anchors.has(code.toLowerCase()))).toEqual([])
  })

  test('the index of the manual names every page', () => {
    const named = linksOf(readFileSync('docs/README.md', 'utf8')).map(({ target }) => posix.join('docs', target))
    expect(exampleFiles().filter((page) => !page.endsWith('README.md') && !named.includes(page))).toEqual([])
  })

  test('the manual has at most 55 pages and 85,000 words', () => {
    expect(MANUAL.length).toBeLessThanOrEqual(55)
    expect(MANUAL.flatMap((page) => readFileSync(page, 'utf8').match(/\S+/g) ?? []).length).toBeLessThanOrEqual(85_000)
  })

  test('no page of the manual names a release of this package', () => {
    const diary = /(?<![\d.])0\.\d+\.0(?![.\d])|\b(?:earlier|older|former) releases? (?:of this package|stored|wrote)/g
    const found = MANUAL.flatMap(
      (page) =>
        readFileSync(page, 'utf8')
          .match(diary)
          ?.map((text) => `${page}: ${text}`) ?? [],
    )
    expect(found).toEqual([])
  })

  test('fences: language, tags, line and indentation are read', () => {
    const text = '# A\n\n```ts fragment\na\n```\n\n1. x\n   ```sh\n   npm test\n   ```\n'
    expect(fencesOf(text)).toEqual([
      { words: ['ts', 'fragment'], code: 'a\n', line: 3 },
      { words: ['sh'], code: 'npm test\n', line: 8 },
    ])
  })

  test('examples: blocks of TypeScript that show no file, a fragment with the names around it', () => {
    const text = '```ts\nlet a = 1\n```\n```ts examples/x.ts#a\nb\n```\n```ts fragment\n...\n```\n```sh\nls\n```\n'
    expect(examplesOf('x.md', text)).toEqual([
      { name: 'x.md:1', code: 'let a = 1\n' },
      { name: 'x.md:7', code: expect.stringMatching(/const once = .*\n+\{\n\.\.\.\n\}/) },
    ])
    expect(() => examplesOf('x.md', '```ts runs\n```\n')).toThrow('x.md:1: "runs" is neither a file nor "fragment"')
  })

  test('extracts: a fence with a path holds the present text of that file, or of one region, without indentation', () => {
    const file = 'a\n// #region one\n  b\n\n    c\n  // #region two\n  d\n  // #endregion\n// #endregion\ne\n'
    const shown = (page: string) => withExtracts(page, () => file)
    expect(shown('x\n```ts examples/x.ts\nold\n```\ny')).toBe('x\n```ts examples/x.ts\na\n  b\n\n    c\n  d\ne\n```\ny')
    expect(shown('- x\n  ```ts examples/x.ts#one\n  ```\n')).toBe(
      '- x\n  ```ts examples/x.ts#one\n  b\n\n    c\n  d\n  ```\n',
    )
    expect(shown('```ts examples/x.ts#two\n```\n')).toBe('```ts examples/x.ts#two\nd\n```\n')
    expect(shown('```ts\nmine\n```\n')).toBe('```ts\nmine\n```\n')
    expect(() => shown('```ts examples/x.ts#three\n```\n')).toThrow('has no line "// #region three"')
  })

  test.each(exampleFiles())('%s shows the present text of the files in examples/', (path) => {
    const page = readFileSync(path, 'utf8')
    expect(page, 'run npm run docs:examples').toBe(withExtracts(page))
  })

  // Express 5 passes an error such as EADDRINUSE to that callback, so the program would print its address and not listen.
  test('no page gives a callback to listen() of Express', () => {
    const blocks = exampleFiles().flatMap((path) => fencesOf(readFileSync(path, 'utf8')).map(({ code }) => code))
    const lines = blocks.filter((code) => code.includes('express()')).flatMap((code) => code.split('\n'))
    expect(lines.filter((line) => /app\.listen\([^)]*\(\) =>/.test(line))).toEqual([])
  })

  test('links and anchors: code is not a link, headings make anchors as on GitHub', () => {
    const text =
      '# A `b` & c\n# A `b` & c\n[x](./y.md#z "t") `[no](no.md)`\n```\n[no](no.md)\n```\n[r]: other.md\n![i](i.png)\n'
    expect(linksOf(text).map(({ target }) => target)).toEqual(['./y.md#z', 'other.md', 'i.png'])
    expect(linksOf(text).map(({ line }) => line)).toEqual([3, 7, 8])
    expect([...anchorsOf(text)]).toEqual(['a-b--c', 'a-b--c-1'])
  })

  describe('README', () => {
    const readme = readFileSync('README.md', 'utf8')
    const fences = fencesOf(readme)

    test('installs the tarball of this version', () => {
      const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string }
      expect(readme).toContain(`effectively-once-${version}.tgz`)
    })

    test('has no line of code of more than 100 characters', () => {
      const lines = fences.flatMap(({ code }) => code.split('\n'))
      expect(lines.filter((line) => line.length > 100)).toEqual([])
    })

    test('compares with the ratios that the page on performance has', () => {
      const ratios = /^## Compared with other tools\n([\s\S]*?)^## /m.exec(readme)?.[1]?.match(/\d\.\d\d/g) ?? []
      expect(ratios.length).toBeGreaterThan(0)
      const measured = readFileSync('docs/reference/performance.md', 'utf8')
      expect(ratios.filter((ratio) => !measured.includes(`| ${ratio} (`))).toEqual([])
    })
  })
})
