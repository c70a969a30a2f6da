/** Reads single files with TypeScript's parser, without their types. */
import { readFileSync } from 'node:fs'
import { isStringLiteralLikeNode, type SourceFile } from 'typescript/ast'
import { API } from 'typescript/sync'

/** The compiler is a process of its own, so all files share one. It ends with this process. */
let compiler: API | undefined

export function syntaxOf(path: string, text: string = readFileSync(path, 'utf8')): SourceFile {
  compiler ??= new API()
  return compiler.createSourceFile(path, text).sourceFile
}

/** The specifiers that a file imports, exports from or augments, also lazily or only for types. */
export function importsOf(path: string): readonly string[] {
  const { imports, moduleAugmentations } = syntaxOf(path)
  return [...imports, ...moduleAugmentations].filter((node) => isStringLiteralLikeNode(node)).map(({ text }) => text)
}
