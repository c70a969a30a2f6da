import { API, ModuleKind, ScriptTarget } from 'typescript/sync'

/** The JavaScript of a piece of TypeScript, such as a block of the manual. */
export function transpile(code: string, module: ModuleKind = ModuleKind.ESNext): string {
  using compiler = new API()
  return compiler.transpileModule(code, { compilerOptions: { target: ScriptTarget.ESNext, module } }).outputText
}
