/**
 * On Node.js 20, `{ ...lease, name }` clones `lease`, and then gives each copy a hidden class of its own. That takes about 3 µs instead
 * of 0.1, and slows down all code that reads the copy. A literal that begins with its prototype has the same value, and is no clone.
 * Node.js 24 does not need this, and loses nothing measurable (bench/README.md), so remove it when that is the oldest version.
 */
import { resolve } from 'node:path'
import type { Plugin } from 'rolldown'
import { syntaxNodes, withInsertions } from './syntax-nodes.ts'

const FOLDERS = ['src/domain', 'src/http', 'src/adapters/stores'].map((folder) => resolve(folder))

export const leadingSpreads: Plugin = {
  name: 'leading-spreads',
  transform(code, id) {
    if (!code.includes('...') || !FOLDERS.some((folder) => resolve(id).startsWith(folder))) return undefined
    return { code: withoutLeadingSpreads(code), map: null }
  },
}

export function withoutLeadingSpreads(code: string): string {
  const literals = syntaxNodes(code).filter(
    ({ type, properties = [] }) =>
      type === 'ObjectExpression' && properties.length > 1 && properties[0]?.type === 'SpreadElement',
  )
  return withInsertions(
    code,
    literals.map(({ start }) => [start + 1, ' __proto__: Object.prototype,']),
  )
}
