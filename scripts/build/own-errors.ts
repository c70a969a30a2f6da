import { resolve } from 'node:path'
import type { Plugin } from 'rolldown'

const FOLDERS = ['src', 'tools/memory'].map((folder) => resolve(folder))
const MARKER = resolve('src/shared/error-name.ts')
/** The text before a `new` that is left as it is. */
const LEFT = /(inOwnWords\(|\/\* quotes data \*\/)\s*$/

interface Node {
  readonly type?: string
  readonly start: number
  readonly end: number
  readonly callee?: { readonly name?: string }
  readonly arguments?: readonly Node[]
}

/**
 * Marks the errors whose message this package writes, so that warnings show it (src/shared/error-name.ts). The message of any
 * other error may quote data, and stays hidden. A stack cannot tell them apart: an application's bundle has both in one file,
 * and the errors of the engine are raised in our frames too.
 */
export const ownErrors: Plugin = {
  name: 'own-errors',
  transform(code: string, id: string): string | undefined {
    const isOurs = FOLDERS.some((folder) => resolve(id).startsWith(folder)) && !/[/\\]src[/\\]client[/\\]/.test(id)
    if (!isOurs || !/new (Type|Range)?Error\(/.test(code)) return undefined
    const edits = nodesOf(this.parse(code, { lang: 'ts' }))
      .filter((node) => isOwn(node) && !LEFT.test(code.slice(0, node.start)))
      .flatMap(({ start, end }) => [[start, 'ownError('] as const, [end, ')'] as const])
      .sort(([one], [other]) => other - one)
    if (edits.length === 0) return undefined
    const marked = edits.reduce((text, [at, added]) => text.slice(0, at) + added + text.slice(at), code)
    return `import { ownError } from ${JSON.stringify(MARKER)}\n${marked}`
  },
}

/** A plain `Error` whose message is not written out passes on the words of a driver or of the application. */
function isOwn({ type, callee, arguments: [message] = [] }: Node): boolean {
  if (type !== 'NewExpression') return false
  if (callee?.name === 'Error') return message?.type === 'Literal' || message?.type === 'TemplateLiteral'
  return callee?.name === 'TypeError' || callee?.name === 'RangeError'
}

function nodesOf(value: unknown): readonly Node[] {
  if (typeof value !== 'object' || value === null) return []
  return [value as Node, ...Object.values(value).flatMap(nodesOf)]
}
