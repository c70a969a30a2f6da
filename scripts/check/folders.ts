/** Checks that no folders of the source import each other. Imports of types and lazy imports count too. */
import { readdirSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import ts from 'typescript'
import { folderCircles } from './folder-circles.ts'

const imports = ['src', 'tools']
  .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) => `${folder}/${path}`))
  .filter((path) => path.endsWith('.ts'))
  .flatMap((from) =>
    ts
      .preProcessFile(readFileSync(from, 'utf8'))
      .importedFiles.filter(({ fileName }) => fileName.startsWith('.'))
      .map(({ fileName }) => ({ from, to: posix.join(posix.dirname(from), fileName) })),
  )

const circles = folderCircles(imports)
for (const circle of circles) {
  console.error('These folders import each other; move the shared code below both, or merge them:')
  for (const { from, to } of circle) console.error(`  ${from} imports ${to}`)
}
if (circles.length > 0) process.exitCode = 1
