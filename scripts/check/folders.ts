/** Checks that no folders of the source import each other. Imports of types and lazy imports count too. */
import { readdirSync } from 'node:fs'
import { posix } from 'node:path'
import { folderCircles } from './folder-circles.ts'
import { importsOf } from './syntax.ts'

const imports = ['src', 'tools']
  .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) => `${folder}/${path}`))
  .filter((path) => path.endsWith('.ts'))
  .flatMap((from) =>
    importsOf(from)
      .filter((specifier) => specifier.startsWith('.'))
      .map((specifier) => ({ from, to: posix.join(posix.dirname(from), specifier) })),
  )

const circles = folderCircles(imports)
for (const circle of circles) {
  console.error('These folders import each other; move the shared code below both, or merge them:')
  for (const { from, to } of circle) console.error(`  ${from} imports ${to}`)
}
if (circles.length > 0) process.exitCode = 1
