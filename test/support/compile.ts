/** Compiles a few lines as if they stood in this folder, under the project's own settings. */
import { resolve } from 'node:path'
import ts from 'typescript'

const virtual = resolve('test/support/compiled-lines.ts')

export interface Compiled {
  /** Type errors. */
  readonly errors: readonly string[]
  /** The type of the constant `result`, as an editor shows it. */
  readonly result: string | undefined
}

/** Compiles several programs at once. */
export function compile(programs: Readonly<Record<string, string>>): Record<string, Compiled> {
  const config = ts.getParsedCommandLineOfConfigFile(
    'tsconfig.json',
    { noEmit: true },
    {
      ...ts.sys,
      onUnRecoverableConfigFileDiagnostic: (diagnostic) => {
        throw new Error(ts.flattenDiagnosticMessageText(diagnostic.messageText, '\n'))
      },
    },
  )
  const options: ts.CompilerOptions = { ...config?.options, isolatedDeclarations: false, declaration: false }
  const files = new Map(Object.entries(programs).map(([name, code]) => [virtual.replace('lines', name), code]))
  const host = ts.createCompilerHost(options)
  const read = host.readFile.bind(host)
  const exists = host.fileExists.bind(host)
  host.readFile = (path) => files.get(path) ?? read(path)
  host.fileExists = (path) => files.has(path) || exists(path)
  host.getSourceFile = (path, target) => {
    const text = host.readFile(path)
    return text === undefined ? undefined : ts.createSourceFile(path, text, target)
  }
  const program = ts.createProgram([...files.keys()], options, host)
  return Object.fromEntries(
    [...files.keys()].map((path, index) => {
      const source = program.getSourceFile(path)
      const found = source === undefined ? [] : ts.getPreEmitDiagnostics(program, source)
      const errors = found.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n'))
      return [Object.keys(programs)[index] ?? '', { errors, result: typeOfResult(program, source) }]
    }),
  )
}

function typeOfResult(program: ts.Program, source: ts.SourceFile | undefined): string | undefined {
  const checker = program.getTypeChecker()
  const module = source && checker.getSymbolAtLocation(source)
  const result = module && checker.getExportsOfModule(module).find(({ name }) => name === 'result')
  return result && checker.typeToString(checker.getTypeOfSymbol(result), undefined, ts.TypeFormatFlags.NoTruncation)
}
