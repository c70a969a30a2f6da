/**
 * Program: a process of this folder as one module with all that it imports, made once for a run. Tests that kill start
 * hundreds of processes, and loading is most of the cost of a process.
 */
import { existsSync } from 'node:fs'
import { readFile, rename } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { inject } from 'vitest'
import { entryPoints } from '../../../scripts/build/entry-points.ts'
import { markOwnErrors } from '../../../scripts/build/own-errors.ts'
import { esbuildOf, ownAddresses, type Plugin } from '../../../tools/drill/file/compile.ts'
import { addressIn, type Commit, projectWith } from '../released-code.ts'

/** For the CommonJS among the packages. */
const requireOf = (source: string): string =>
  `import { createRequire as programRequire } from 'node:module'; const require = programRequire(${JSON.stringify(source)});`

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

/**
 * Path of the module that runs `name`, such as `job.ts`. Workers of a run share it.
 *
 * @param release - With a commit, the program's imports of entry points in `src` and `tools` get the build of that release.
 */
export function programOf(name: string, release: Commit | 'today' = 'today'): Promise<string> {
  const path = join(inject('programs'), release === 'today' ? '' : release, `${name}.mjs`)
  const program = programs.get(path) ?? build(name, release, path)
  programs.set(path, program)
  return program
}

async function build(name: string, release: Commit | 'today', program: string): Promise<string> {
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
    target: 'node26',
    // Graphile Worker would load TypeScript only for a configuration file.
    external: ['pg-native', 'typescript'],
    plugins: [ownAddresses, release === 'today' ? ownErrors : importsFrom(await projectWith(release))],
    banner: { js: requireOf(source) },
    logLevel: 'error',
  })
  await rename(outfile, program)
  return program
}

/** Refuses other modules of the package, because the process would then mix today's code with the release. */
function importsFrom(project: string): Plugin {
  const specifiers = new Map(entryPoints().map(({ source, specifier }) => [source, specifier]))
  return {
    name: 'release',
    setup(bundler) {
      bundler.onResolve({ filter: /^\..*\.ts$/ }, async ({ path, resolveDir }) => {
        const source = relative('.', join(resolveDir, path))
        if (!/^(src|tools)\//.test(source)) return undefined
        const specifier = specifiers.get(source)
        if (specifier === undefined) throw new Error(`${source} is not an entry point, so a release does not have it`)
        return { path: addressIn(project, specifier), external: true }
      })
    },
  }
}
