/**
 * Compile: turns a drill file and the files around it into one module, once, so that every process of the drill starts
 * as fast as plain JavaScript does.
 *
 * TypeScript is compiled by the esbuild that comes with the project's tsx. Packages are not bundled, and are resolved
 * from the file that imports them. JavaScript runs unchanged, and so does TypeScript if only Node.js is there to strip
 * the types.
 *
 * @module
 */

import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readFile, realpath, stat } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { dirname, extname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { messageOf } from '../../text/error-message.ts'
import { openFolder } from './folder.ts'
import { watchOwnConnections } from './own-connections.ts'

/** A module that any process can import. */
export interface Compiled {
  readonly url: string
  /** Its code, without packages. */
  readonly code: string
  /** SHA-256 of the code in hexadecimal; independent of the project's location. */
  readonly codeHash: string
  /** Removes the compiled files. */
  remove(): Promise<void>
}

const TYPESCRIPT = new Set(['.ts', '.mts', '.cts', '.tsx'])

/** @throws {TypeError} The file is missing, or it is TypeScript and no compiler is installed. */
export async function compile(path: string): Promise<Compiled> {
  const there = await stat(path).catch(() => undefined)
  if (there === undefined) throw new TypeError(`${path} does not exist`)
  if (!there.isFile()) throw new TypeError(`${path} is not a file`)
  if (!TYPESCRIPT.has(extname(path))) return asItIs(path)
  const esbuild = await esbuildOf(path)
  if (esbuild !== undefined) return bundled(path, esbuild)
  if (process.features.typescript !== false) return asItIs(path)
  throw new TypeError(`${path} is a TypeScript file, which needs tsx. Run: npm install --save-dev tsx`)
}

/** Imports the module compiled from `path`. @throws {TypeError} It cannot be loaded; the message is one line. */
export async function load({ url }: Compiled, path: string): Promise<unknown> {
  watchOwnConnections()
  try {
    return await import(url)
  } catch (error) {
    const [reason = ''] = String(error).split('\n', 1)
    const where = error instanceof SyntaxError ? `; node --check "${path}" shows the place` : ''
    // The temporary path of the compiled file would not help the user.
    throw new TypeError(`${path} cannot be loaded: ${reason.replace(/ imported from .*/, '')}${where}`, {
      cause: error,
    })
  }
}

async function asItIs(path: string): Promise<Compiled> {
  return { url: pathToFileURL(path).href, ...(await codeOf(path, path)), remove: async () => {} }
}

async function bundled(path: string, esbuild: Esbuild): Promise<Compiled> {
  const { path: folder, remove } = await openFolder()
  const outfile = join(folder, 'drill.mjs')
  try {
    await esbuild.build({
      entryPoints: [ENTRY],
      // The comments in the bundle name files relative to this folder.
      absWorkingDir: dirname(path),
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      target: 'node26',
      // Node's own conditions; esbuild would add one for bundlers.
      conditions: [],
      sourcemap: 'inline',
      // Positions only, because every process reads the source map.
      sourcesContent: false,
      logLevel: 'silent',
      banner: {
        js: `import { createRequire as drillRequire } from 'node:module'; const require = drillRequire(${JSON.stringify(path)});`,
      },
      plugins: [entryAt(path), packagesOutside, ownAddresses],
    })
  } catch (error) {
    await remove()
    throw new TypeError(`${path} cannot be compiled: ${firstOf(error)}`, { cause: error })
  }
  return { url: pathToFileURL(outfile).href, ...(await codeOf(outfile, path)), remove }
}

/** The first error of esbuild, with its position. */
function firstOf(error: unknown): string {
  const [first] = (error as { readonly errors?: readonly EsbuildMessage[] }).errors ?? []
  if (first === undefined) return messageOf(error)
  const { text, location } = first
  return location === null ? text : `${location.file}:${location.line}:${location.column + 1}: ${text}`
}

interface EsbuildMessage {
  readonly text: string
  readonly location: { readonly file: string; readonly line: number; readonly column: number } | null
}

/** @param source - The drill file that the code was made of. */
async function codeOf(path: string, source: string): Promise<{ readonly code: string; readonly codeHash: string }> {
  const text = await readFile(path, 'utf8')
  // The source map contains paths of this machine.
  const code = text.replace(/\n\/\/# sourceMappingURL=.*\s*$/, '\n')
  const root = projectOf(source)
  const anywhere = code.replaceAll(pathToFileURL(root).href, '').replaceAll(JSON.stringify(root).slice(1, -1), '')
  return { code, codeHash: createHash('sha256').update(anywhere).digest('hex') }
}

/** The outermost folder around a file that has a package.json, else the file's own. */
function projectOf(path: string): string {
  let found = dirname(path)
  for (let folder = found; ; folder = dirname(folder)) {
    if (existsSync(join(folder, 'package.json'))) found = folder
    if (folder === dirname(folder)) return found
  }
}

const ENTRY = 'drill-file'

/** esbuild would read a `*` in the path of an entry point as a pattern. */
const entryAt = (path: string): Plugin => ({
  name: 'entry-at',
  setup(build) {
    build.onResolve({ filter: new RegExp(`^${ENTRY}$`) }, async ({ kind }) =>
      kind === 'entry-point' ? { path: await realpath(path) } : undefined,
    )
  },
})

/** The entry point that every drill file imports, for a function of one line. */
const OWN_ENTRY_POINT = 'effectively-once/testing'

/**
 * Imports each package by its resolved path, and drops unused packages that declare no side effects. Only the used
 * parts of our testing entry point are bundled: the whole entry point would be a quarter of the code that each process loads.
 */
const packagesOutside: Plugin = {
  name: 'packages-outside',
  setup(build) {
    let entryPoint: string | undefined
    build.onResolve({ filter: /^[^./]/ }, async ({ path, kind, resolveDir, pluginData }) => {
      if (pluginData === 'found' || kind === 'entry-point' || path.startsWith('node:')) return undefined
      const found = await build.resolve(path, { kind, resolveDir, pluginData: 'found' })
      if (found.errors.length > 0 || found.external) return { path, external: true }
      const { sideEffects } = found
      if (path === OWN_ENTRY_POINT && kind === 'import-statement') {
        entryPoint = found.path
        return { path: found.path, sideEffects }
      }
      // An alias of the project's tsconfig leads to a file of the project.
      if (!found.path.includes('node_modules') && TYPESCRIPT.has(extname(found.path))) return { path: found.path }
      const outside = kind === 'require-call' ? found.path : pathToFileURL(found.path).href
      return { path: outside, external: true, sideEffects }
    })
    // Modules that the entry point shares with our other entry points stay external, so that they are loaded only once.
    build.onResolve({ filter: /^\./ }, async ({ path, importer }) =>
      importer === entryPoint
        ? { path: pathToFileURL(resolve(dirname(importer), path)).href, external: true, sideEffects: false }
        : undefined,
    )
  },
}

/** Each file keeps its own `import.meta.url`. */
export const ownAddresses: Plugin = {
  name: 'own-addresses',
  setup(build) {
    build.onLoad({ filter: /\.[cm]?[jt]sx?$/ }, async ({ path }) => {
      const text = await readFile(path, 'utf8')
      if (!text.includes('import.meta.')) return undefined
      const contents = text
        .replaceAll(/\bimport\.meta\.url\b/g, JSON.stringify(pathToFileURL(path).href))
        .replaceAll(/\bimport\.meta\.filename\b/g, JSON.stringify(path))
        .replaceAll(/\bimport\.meta\.dirname\b/g, JSON.stringify(dirname(path)))
      return { contents, loader: TYPESCRIPT.has(extname(path)) ? 'ts' : 'js' }
    })
  },
}

/** The part of esbuild's plugins that is used. */
export interface Plugin {
  readonly name: string
  setup(build: {
    resolve(
      path: string,
      options: { kind: string; resolveDir: string; pluginData: unknown },
    ): Promise<{ path: string; external: boolean; sideEffects: boolean; errors: readonly unknown[] }>
    onResolve(
      filter: { filter: RegExp },
      run: (found: {
        path: string
        kind: string
        importer: string
        resolveDir: string
        pluginData: unknown
      }) => Promise<{ path: string; external?: boolean; sideEffects?: boolean } | undefined>,
    ): void
    onLoad(
      filter: { filter: RegExp },
      run: (file: { path: string }) => Promise<{ contents: string; loader: string } | undefined>,
    ): void
  }): void
}

/** The part of esbuild that is called. */
export interface Esbuild {
  build(options: Readonly<Record<string, unknown>>): Promise<unknown>
}

/** The esbuild of the tsx in the project at `path`, otherwise the project's own. */
export async function esbuildOf(path: string): Promise<Esbuild | undefined> {
  const fromProject = createRequire(path)
  for (const through of ['tsx/package.json', undefined]) {
    try {
      const require = through === undefined ? fromProject : createRequire(fromProject.resolve(through))
      const module = (await import(pathToFileURL(require.resolve('esbuild')).href)) as { readonly default: Esbuild }
      return module.default
    } catch {
      // The next place.
    }
  }
  return undefined
}
