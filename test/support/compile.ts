/** Compiles a few lines as if they stood in this folder, under the project's own settings. */
import { resolve } from 'node:path'
import { createFileSystemLayer } from 'typescript/fs'
import { API, type Diagnostic, flattenDiagnosticMessage, type Program, TypeFormatFlags } from 'typescript/sync'

export interface Compiled {
  /** Type errors. */
  readonly errors: readonly string[]
  /** The type of the constant `result`, as an editor shows it. */
  readonly result: string | undefined
}

const CONFIG = resolve('test/support/compiled.tsconfig.json')
const pathOf = (name: string): string => resolve(`test/support/compiled-${name}.ts`)

/** Compiles several programs at once. */
export function compile(programs: Readonly<Record<string, string>>): Record<string, Compiled> {
  const files = Object.entries(programs).map(([name, code]) => [pathOf(name), code] as const)
  const config = {
    extends: resolve('tsconfig.json'),
    compilerOptions: { isolatedDeclarations: false, declaration: false },
    include: [],
    files: files.map(([path]) => path),
  }
  using compiler = new API()
  const fileSystem = createFileSystemLayer([...files, [CONFIG, JSON.stringify(config)]])
  const program = compiler.createSnapshot({ openProjects: [CONFIG], fileSystem }).getConfiguredProject(CONFIG)?.program
  if (program === undefined) throw new Error('the compiler has not opened the project')
  return Object.fromEntries(
    Object.keys(programs).map((name) => {
      const errors = diagnosticsOf(program, pathOf(name)).map((found) => flattenDiagnosticMessage(found, '\n'))
      return [name, { errors, result: typeOfResult(program, pathOf(name)) }]
    }),
  )
}

/** The errors of the settings and of one file, or of all files. */
export function diagnosticsOf(program: Program, path?: string): readonly Diagnostic[] {
  return [
    ...program.getConfigFileParsingDiagnostics(),
    ...program.getProgramDiagnostics(),
    ...program.getSyntacticDiagnostics(path),
    ...program.getGlobalDiagnostics(),
    ...program.getSemanticDiagnostics(path),
  ]
}

function typeOfResult(program: Program, path: string): string | undefined {
  const { checker } = program.getProject()
  const source = program.getSourceFile(path)
  const module = source && checker.getSymbolAtLocation(source)
  const result = module && checker.getExportsOfModule(module).find(({ name }) => name === 'result')
  return result && checker.typeToString(checker.getTypeOfSymbol(result), undefined, TypeFormatFlags.NoTruncation)
}
