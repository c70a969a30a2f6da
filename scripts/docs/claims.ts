/** Claims: the names of the tests and conformance cases, read from their source. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import * as ts from 'typescript/ast'
import { syntaxOf } from '../check/syntax.ts'

export interface Claim {
  /** Names of the groups around the test and its own name. */
  readonly path: readonly string[]
  readonly file: string
  /** Ids (I1, R9, B47, SC3, T12) in those names. */
  readonly ids: ReadonlySet<string>
}

const ID = /\b(I|R|B|SC|T)(\d{1,3})\b(?:-\1(\d{1,3})\b)?/g

/** Ids in a text: `R09` is `R9`, and `I6-I9` stands for four ids. */
export function idsOf(text: string): ReadonlySet<string> {
  const ids = new Set<string>()
  for (const [, letters = '', first = '', last = first] of text.matchAll(ID)) {
    for (let number = Number(first); number <= Number(last); number += 1) ids.add(`${letters}${number}`)
  }
  return ids
}

/** The claims of all tests and conformance cases, in order of their files. */
export function readClaims(): readonly Claim[] {
  return [
    ...filesBelow('tools', '.cases.ts'),
    ...filesBelow('test', '.cases.ts'),
    ...filesBelow('test', '.test.ts'),
  ].flatMap(claimsOf)
}

function filesBelow(folder: string, suffix: string): readonly string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith(suffix))
    .map((path) => join(folder, path))
    .sort()
}

function claimsOf(file: string): readonly Claim[] {
  const source = syntaxOf(file)
  const isCases = file.endsWith('.cases.ts')
  const claims: Claim[] = []
  const add = (title: string, groups: readonly string[]): void => {
    const path = [...groups, title]
    claims.push({ path, file, ids: idsOf(path.join(' › ')) })
  }
  const visit = (node: ts.Node, groups: readonly string[]): void => {
    let inside = groups
    if (ts.isCallExpression(node)) {
      const root = rootOf(node.expression)
      const title = textOf(node.arguments[0])
      if (title !== undefined && root === 'describe') inside = [...groups, title]
      if (title !== undefined && (root === 'test' || root === 'it')) add(title, groups)
    }
    if (isCases && ts.isPropertyAssignment(node) && ts.isIdentifier(node.name) && node.name.text === 'name') {
      const title = textOf(node.initializer)
      if (title !== undefined) add(title, groups)
    }
    node.forEachChild((child) => visit(child, inside))
  }
  visit(source, [])
  return claims
}

/** `test` for `test`, `test.skipIf(x)` and `test.each([])`. */
function rootOf(expression: ts.Expression): string | undefined {
  if (ts.isIdentifier(expression)) return expression.text
  if (ts.isPropertyAccessExpression(expression) || ts.isCallExpression(expression)) return rootOf(expression.expression)
  if (ts.isTaggedTemplateExpression(expression)) return rootOf(expression.tag)
  return undefined
}

/** Text of a literal; values that a template fills in become `…`. */
function textOf(node: ts.Node | undefined): string | undefined {
  if (node === undefined) return undefined
  if (ts.isStringLiteralLikeNode(node)) return node.text
  if (!ts.isTemplateExpression(node)) return undefined
  return node.head.text + node.templateSpans.map(({ literal }) => `…${literal.text}`).join('')
}
