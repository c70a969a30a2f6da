import { resolve } from 'node:path'
import type { Plugin } from 'rolldown'
import { type SyntaxNode, syntaxNodes, withInsertions } from './syntax-nodes.ts'

const FOLDERS = ['src', 'tools/memory'].map((folder) => resolve(folder))
const MARKER = resolve('src/shared/error-name.ts')
/** The text before a `new` that is left as it is. */
const LEFT = /(inOwnWords\(|\/\* quotes data \*\/)\s*$/

/** For the build and for Vitest, which must run it before it removes comments. */
export const ownErrors: Plugin & { readonly enforce: 'pre' } = {
  name: 'own-errors',
  enforce: 'pre',
  transform(code, id) {
    const marked = markOwnErrors(code, id)
    // Every line keeps its number, so no source map is needed.
    return marked === undefined ? undefined : { code: marked, map: null }
  },
}

/**
 * Marks the errors whose message this package writes, so that warnings show it (src/shared/error-name.ts). The message of any
 * other error may quote data, and stays hidden. A stack cannot tell them apart: an application's bundle has both in one file,
 * and the errors of the engine are raised in our frames too.
 *
 * @returns Undefined if the file has no such error.
 */
export function markOwnErrors(code: string, id: string): string | undefined {
  const isOurs = FOLDERS.some((folder) => resolve(id).startsWith(folder)) && !/[/\\]src[/\\]client[/\\]/.test(id)
  if (!isOurs || !/new (Type|Range)?Error\(/.test(code)) return undefined
  const edits = syntaxNodes(code)
    .filter((node) => isOwn(node) && !LEFT.test(code.slice(0, node.start)))
    .flatMap(({ start, end }) => [[start, 'ownError('] as const, [end, ')'] as const])
  if (edits.length === 0) return undefined
  return `import { ownError } from ${JSON.stringify(MARKER)};${withInsertions(code, edits)}`
}

/** A plain `Error` whose message is not written out passes on the words of a driver or of the application. */
function isOwn({ type, callee, arguments: [message] = [] }: SyntaxNode): boolean {
  if (type !== 'NewExpression') return false
  if (callee?.name === 'Error') return message?.type === 'Literal' || message?.type === 'TemplateLiteral'
  return callee?.name === 'TypeError' || callee?.name === 'RangeError'
}
