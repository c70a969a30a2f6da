/**
 * Program: a process of this folder as one module with all that it imports, made once for a run. Tests that kill start
 * hundreds of processes, and loading is most of the cost of a process.
 */
import { existsSync } from 'node:fs'
import { readFile, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { inject } from 'vitest'
import { markOwnErrors } from '../../../scripts/build/own-errors.ts'
import { esbuildOf, ownAddresses, type Plugin } from '../../../tools/drill/file/compile.ts'

/** For the CommonJS among the packages. */
const requireOf = (source: string): string =>
  `import { createRequire as programRequire } from 'node:module'; const require = programRequire(${JSON.stringify(source)});`
/** Newer Node.js has one. Without it pg loads all of `fetch` to find out where it runs. */
const NAVIGATOR = "globalThis.navigator ??= { userAgent: 'Node.js' };"

const ownErrors: Plugin = {
  name: 'own-errors',
  setup(bundle) {
    bundle.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const contents = markOwnErrors(await readFile(path, 'utf8'), path)
      return contents === undefined ? undefined : { contents, loader: 'ts' }
    })
  },
}

const programs = new Map<string, Promise<string>>()

/** Path of the module that runs `name`, such as `job.ts`. Workers of a run share it. */
export function programOf(name: string): Promise<string> {
  const program = programs.get(name) ?? build(name)
  programs.set(name, program)
  return program
}

async function build(name: string): Promise<string> {
  const program = join(inject('programs'), `${name}.mjs`)
  if (existsSync(program)) return program
  const source = fileURLToPath(new URL(name, import.meta.url))
  const esbuild = await esbuildOf(source)
  if (esbuild === undefined) throw new Error('the processes of tests need esbuild, which tsx brings')
  const outfile = `${program}.${process.pid}`
  await esbuild.build({
    entryPoints: [source],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node20',
    // Graphile Worker would load TypeScript only for a configuration file.
    external: ['pg-native', 'typescript'],
    plugins: [ownAddresses, ownErrors],
    banner: { js: `${requireOf(source)}\n${NAVIGATOR}` },
    logLevel: 'error',
  })
  await rename(outfile, program)
  return program
}
