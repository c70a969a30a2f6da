import { existsSync } from 'node:fs'
import { dirname, join, normalize } from 'node:path'
import { API, flattenDiagnosticMessage, ModuleKind, ScriptTarget } from 'typescript/sync'
import { expect, test } from 'vitest'
import { importsOf } from '../../scripts/check/syntax.ts'
import { diagnosticsOf } from '../support/compile.ts'

/** Every file that `entry` reaches, and their imports from outside `folder`. */
function reach(entry: string, folder: string): { files: readonly string[]; outside: readonly string[] } {
  if (!existsSync(entry)) throw new Error('the package is not built: npm run build')
  const files = new Set<string>()
  const outside: string[] = []
  const visit = (file: string): void => {
    if (files.has(file)) return
    files.add(file)
    for (const specifier of importsOf(file)) {
      const path = normalize(join(dirname(file), specifier))
      if (specifier.startsWith('.') && path.startsWith(`${folder}/`)) visit(path)
      else outside.push(`${file}: ${specifier}`)
    }
  }
  visit(entry)
  return { files: [...files], outside }
}

test('the built client imports nothing outside of its folder, and not its part for Node.js', () => {
  const { files, outside } = reach('dist/client/index.js', 'dist/client')
  expect(outside).toEqual([])
  expect(files).toContain('dist/client/index.js')
  expect(files).not.toContain('dist/client/storages/file.js')
})

test('the entry point client/file adds modules of Node.js and nothing else', () => {
  const { outside } = reach('dist/client/storages/file.js', 'dist/client')
  expect(outside.length).toBeGreaterThan(0)
  expect(outside.filter((found) => !/: node:[a-z_/]+$/.test(found))).toEqual([])
})

test('source and declarations of the client compile with the types of a browser alone', { timeout: 120_000 }, () => {
  using compiler = new API()
  // A name that only Node.js knows would not compile.
  const program = compiler.createProgram(['src/client/index.ts', 'dist/client/index.d.ts'], {
    lib: [
      'lib.es2023.d.ts',
      'lib.es2026.typedarrays.d.ts',
      'lib.dom.d.ts',
      'lib.dom.iterable.d.ts',
      'lib.dom.asynciterable.d.ts',
    ],
    types: [],
    target: ScriptTarget.ES2023,
    module: ModuleKind.NodeNext,
    strict: true,
    exactOptionalPropertyTypes: true,
    noEmit: true,
    skipDefaultLibCheck: true,
    allowImportingTsExtensions: true,
  })
  const messages = diagnosticsOf(program).map((found) => `${found.fileName}: ${flattenDiagnosticMessage(found, '\n')}`)
  expect(messages).toEqual([])
  expect(program.getSourceFileNames().some((name) => name.includes('@types/node'))).toBe(false)
})
