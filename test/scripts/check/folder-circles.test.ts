import { expect, test } from 'vitest'
import { folderCircles } from '../../../scripts/check/folder-circles.ts'

const circlesOf = (...lines: readonly string[]): string[][] =>
  folderCircles(lines.map((line) => line.split(' > ')).map(([from = '', to = '']) => ({ from, to }))).map((circle) =>
    circle.map(({ from, to }) => `${from} > ${to}`).sort(),
  )

test.for([
  ['two folders', ['src/a/x.ts > src/b/x.ts', 'src/b/y.ts > src/a/y.ts']],
  ['two folders through their subfolders', ['src/a/deep/x.ts > src/b/x.ts', 'src/b/deep/y.ts > src/a/y.ts']],
  ['two subfolders', ['src/a/m/x.ts > src/a/n/x.ts', 'src/a/n/y.ts > src/a/m/y.ts']],
  ['three folders', ['src/a/x.ts > src/b/x.ts', 'src/b/y.ts > src/c/y.ts', 'src/c/z.ts > src/a/z.ts']],
] as const)('a circle of %s is named once, with an import for each step', ([, lines]) => {
  expect(circlesOf('src/other/x.ts > src/a/x.ts', ...lines)).toEqual([lines])
})

test('imports in one direction, and between a folder and its own subfolder, are no circle', () => {
  expect(circlesOf('src/a/x.ts > src/b/x.ts', 'src/a/x.ts > src/c/x.ts', 'src/b/x.ts > src/c/x.ts')).toEqual([])
  expect(circlesOf('src/a/x.ts > src/a/deep/x.ts', 'src/a/deep/y.ts > src/a/y.ts')).toEqual([])
})
