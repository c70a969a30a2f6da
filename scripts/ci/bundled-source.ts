/**
 * Lets the tests of CI load `src` as one module. Each heavy file has a process of its own, in which Vitest would fetch and
 * evaluate a thousand modules one by one. Every file of `src` is replaced by its exports from that bundle.
 */
import { readdirSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, type Plugin } from 'rolldown'
import { ownErrors } from '../build/own-errors.ts'

const BUNDLE = resolve('.tmp/bundled-source/source.mjs')
const ENTRY = '\0entry'
/** It would load rxjs into every process. */
const LEFT_OUT = /nestjs/

type Modules = Readonly<Record<string, object>>

export async function bundledSource(): Promise<Plugin> {
  const files = readdirSync('src', { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts') && !LEFT_OUT.test(path))
    .map((path) => resolve('src', path))
  const names = new Map(files.map((file, at) => [file, `module${at}`]))
  await bundle([...names].map(([file, name]) => `export * as ${name} from ${JSON.stringify(file)}`).join('\n'))
  const modules = (await import(pathToFileURL(BUNDLE).href)) as Modules
  return {
    name: 'bundled-source',
    load(id) {
      const name = names.get(id)
      if (name === undefined) return undefined
      const members = Object.keys(modules[name] ?? {}).join(', ')
      return `import { ${name} } from ${JSON.stringify(BUNDLE)}\nexport const { ${members} } = ${name}`
    },
  }
}

/** Each file keeps its own `import.meta.url`. */
async function bundle(entry: string): Promise<void> {
  const source: Plugin = {
    name: 'source',
    resolveId: (id) => (id === ENTRY ? id : undefined),
    load: (id) => (id === ENTRY ? entry : undefined),
    transform(code, id) {
      if (!code.includes('import.meta.url')) return undefined
      return { code: code.replaceAll('import.meta.url', JSON.stringify(pathToFileURL(id).href)), map: null }
    },
  }
  await build({
    input: ENTRY,
    platform: 'node',
    external: /^[a-z@]/,
    plugins: [ownErrors, source],
    treeshake: false,
    output: { file: BUNDLE, codeSplitting: false, keepNames: true, comments: false },
  })
}
