/** The entry points of the package, as package.json `exports` lists them. */
import { existsSync, readFileSync } from 'node:fs'

export interface EntryPoint {
  /** As in `exports`: `.`, `./postgres`. */
  readonly name: string
  /** As imported: `effectively-once/postgres`. */
  readonly specifier: string
  /** Short name for files: `core`, `postgres`. */
  readonly label: string
  readonly types: string
  readonly module: string
  /** The source that it is built from. */
  readonly source: string
}

interface Manifest {
  readonly name: string
  readonly version: string
  readonly description: string
  readonly repository?: { readonly url: string }
  readonly bin: Readonly<Record<string, string>>
  readonly exports: Readonly<Record<string, string | { readonly types: string; readonly default: string }>>
}

export function manifest(): Manifest {
  return JSON.parse(readFileSync('package.json', 'utf8')) as Manifest
}

/** The source of a file in dist/, whose paths leave out the groups `adapters` and `tools`. */
export function sourceOf(built: string): string {
  const source = ['src/', 'src/adapters/', 'tools/']
    .map((group) => built.replace('./dist/', group).replace(/\.js$/, '.ts'))
    .find((path) => existsSync(path))
  if (source === undefined) throw new Error(`${built} has no source`)
  return source
}

export function entryPoints(): readonly EntryPoint[] {
  const { name: packageName, exports } = manifest()
  return Object.entries(exports).flatMap(([name, target]) =>
    typeof target === 'string'
      ? []
      : [
          {
            name,
            specifier: packageName + name.slice(1),
            label: name === '.' ? 'core' : name.slice(2).replaceAll('/', '-'),
            types: target.types,
            module: target.default,
            source: sourceOf(target.default),
          },
        ],
  )
}
