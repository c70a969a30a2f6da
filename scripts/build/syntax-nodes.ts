import { parseAst } from 'rolldown/parseAst'

/** The members of an ESTree node that the build reads. */
export interface SyntaxNode {
  readonly type?: string
  readonly start: number
  readonly end: number
  readonly callee?: { readonly name?: string }
  readonly arguments?: readonly SyntaxNode[]
  readonly properties?: readonly SyntaxNode[]
}

export function syntaxNodes(typeScript: string): readonly SyntaxNode[] {
  return nodesOf(parseAst(typeScript, { lang: 'ts' }), [])
}

/** Each offset counts in the original `code`. */
export function withInsertions(code: string, insertions: readonly (readonly [offset: number, text: string])[]): string {
  return insertions
    .toSorted(([one], [other]) => other - one)
    .reduce((text, [at, added]) => text.slice(0, at) + added + text.slice(at), code)
}

function nodesOf(value: unknown, found: SyntaxNode[]): readonly SyntaxNode[] {
  if (typeof value !== 'object' || value === null) return found
  found.push(value as SyntaxNode)
  for (const child of Object.values(value)) nodesOf(child, found)
  return found
}
