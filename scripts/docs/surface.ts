/** The surface of a built package: the names that programs and shell scripts of users depend on. */
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { API, ModuleKind, SymbolFlags } from 'typescript/sync'

/** Names by the place that has them: an entry point, an object or a command. */
export type Names = Readonly<Record<string, readonly string[]>>

interface Manifest {
  readonly bin: { readonly 'effectively-once': string }
  readonly exports: Readonly<Record<string, string | { readonly types: string; readonly default: string }>>
}

/** Writes the three files of `test/released/COMMIT/surface`. */
export async function writeSurface(built: string, folder: string): Promise<void> {
  const main = resolve(built, manifestOf(built).bin['effectively-once'])
  const help = async (words: readonly string[]) =>
    (await promisify(execFile)(process.execPath, [main, ...words, '--help'])).stdout
  const files = { exports: await exportsOf(built), members: await membersOf(built), commands: await commandsOf(help) }
  for (const [name, places] of Object.entries(files)) {
    const lines = Object.entries(places).map(([place, names]) => `${[`${place}:`, ...names.toSorted()].join(' ')}\n`)
    writeFileSync(join(folder, `${name}.txt`), lines.join(''))
  }
}

/** Reads a file of {@link writeSurface}. */
export function readNames(file: string): Names {
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n')
  return Object.fromEntries(
    lines.map((line) => line.split(':')).map(([place, names = '']) => [place, names.split(' ').slice(1)]),
  )
}

/** The values and types of each entry point. A value counts if it is declared and the module has it. */
export async function exportsOf(built: string): Promise<Names> {
  const entryPoints = entryPointsOf(built)
  using compiler = new API()
  const program = compiler.createProgram(
    entryPoints.map(({ types }) => types),
    { module: ModuleKind.NodeNext, noLib: true, types: [] },
  )
  const { checker } = program.getProject()
  const found: Record<string, readonly string[]> = {}
  for (const { specifier, types, url } of entryPoints) {
    const source = program.getSourceFile(types)
    const module = source && checker.getSymbolAtLocation(source)
    if (module === undefined) throw new Error(`${types} is not built`)
    const declared = (meaning: SymbolFlags) =>
      checker
        .getExportsOfModule(module)
        .filter((one) => (one.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one).flags & meaning)
        .map(({ name }) => name)
    const loaded: object = await import(url)
    found[`${specifier} values`] = declared(SymbolFlags.Value).filter((name) => name in loaded)
    found[`${specifier} types`] = declared(SymbolFlags.Type)
  }
  return found
}

/** The members of `once`, and of `once.admin` if the release has it. */
export async function membersOf(built: string): Promise<Names> {
  const load = (name: string) => import(entryPointsOf(built).find(({ specifier }) => specifier === name)?.url ?? name)
  const [{ createOnce }, { memory }] = await Promise.all([load('effectively-once'), load('effectively-once/testing')])
  const once: { readonly admin?: object } = createOnce({ store: memory() })
  return { once: Object.keys(once), ...(once.admin && { 'once.admin': Object.keys(once.admin) }) }
}

/** Each command with the flags that its help lists. */
export async function commandsOf(
  help: (words: readonly string[]) => Promise<string>,
  words: readonly string[] = [],
): Promise<Names> {
  const text = await help(words)
  // Descriptions come after two spaces, or on lines that are indented further.
  const terms = (heading: string) => {
    const section = text.split(/\n\n+/).filter((part) => new RegExp(`^[^\\n]*${heading}:\\n`, 'i').test(part))
    return [...section.join('\n').matchAll(/^ {2}(\S+(?: \S+)*)/gm)].map(([, term = '']) => term)
  }
  const flags = terms('').flatMap((term) => (term.startsWith('-') ? (term.match(/(?<!\S)--?[\w-]+/g) ?? []) : []))
  const found = { [['effectively-once', ...words].join(' ')]: flags }
  for (const [name = ''] of terms('Commands').map((term) => term.split(' '))) {
    if (name !== 'help') Object.assign(found, await commandsOf(help, [...words, name]))
  }
  return found
}

function manifestOf(built: string): Manifest {
  return JSON.parse(readFileSync(join(built, 'package.json'), 'utf8')) as Manifest
}

function entryPointsOf(built: string): readonly { specifier: string; types: string; url: string }[] {
  return Object.entries(manifestOf(built).exports).flatMap(([name, target]) =>
    typeof target === 'string'
      ? []
      : {
          specifier: `effectively-once${name.slice(1)}`,
          types: resolve(built, target.types),
          url: pathToFileURL(resolve(built, target.default)).href,
        },
  )
}
