/**
 * Digest tree: a digest for each member of a payload, and the paths at which another payload differs from it.
 *
 * Every byte of the payload is under exactly one digest. Beyond the limits an object or list gets one digest as a whole, so a
 * difference inside it is named less exactly, and never missed.
 *
 * @module
 */

import { hash } from '../../shared/crypto.ts'
import { isContainer, jsonOfBytes, membersOf } from './json.ts'
import { ANY, inside, isIgnored, isShown, type Path, pathText } from './path.ts'

/** Members and items of one payload that get a digest of their own. The upper levels come first. */
export const MEMBERS_MAX = 200
/** Levels whose members are named. */
export const MEMBER_DEPTH_MAX = 8
/** A longer payload gets one digest as a whole. */
export const MEMBERS_BYTES_MAX = 4_194_304

/** Everything that a fingerprint covers. */
export interface Content {
  /** The parts outside of the payload, by labels such as `(path)`. */
  readonly parts: Readonly<Record<string, string>>
  /** Canonical JSON, or the result of `opaque`. */
  readonly json: string
}

type Node = string | Node[] | { [name: string]: Node }
export type Tree = readonly [parts: Readonly<Record<string, string>>, payload: Node]
export type Digest = (text: string) => string

/** The name under which the members with hidden names share one digest. `isShown` refuses it for a real member. */
const HIDDEN = '*'

/** Stands for bytes that have no members. No JSON starts like it. */
export function opaque(bytes: Uint8Array): string {
  return `#${hash('sha256', bytes, 'hex')}`
}

export function jsonOrOpaque(bytes: Uint8Array): string {
  return (bytes.byteLength > MEMBERS_BYTES_MAX ? undefined : jsonOfBytes(bytes)) ?? opaque(bytes)
}

export function treeOf({ parts, json }: Content, digest: Digest): Tree {
  const root: { payload: Node } = { payload: '' }
  const open: [parent: object, key: string | number, json: string, depth: number][] = [[root, 'payload', json, 0]]
  let room = json.length > MEMBERS_BYTES_MAX ? -1 : MEMBERS_MAX
  for (const [parent, key, text, depth] of open) {
    const children = isContainer(text) && depth < MEMBER_DEPTH_MAX && room >= 0 ? childrenOf(text, room) : undefined
    const node: Node = children === undefined ? digest(text) : text[0] === '[' ? [] : Object.create(null)
    Reflect.set(parent, key, node)
    room -= children?.size ?? 0
    for (const [name, child] of children ?? []) open.push([node as object, name, child, depth + 1])
  }
  return [Object.fromEntries(Object.entries(parts).map(([label, text]) => [label, digest(text)])), root.payload]
}

/** undefined if there are more than `max`. */
function childrenOf(json: string, max: number): Map<string | number, string> | undefined {
  const children = new Map<string | number, string>()
  let hidden = ''
  for (const [key, value] of membersOf(json)) {
    if (typeof key === 'number' || isShown(key)) children.set(key, value)
    else hidden += `${JSON.stringify(key)}:${value},`
    if (children.size > max) return undefined
  }
  if (hidden !== '') children.set(HIDDEN, hidden)
  return children.size > max ? undefined : children
}

/** The paths of changed, added and removed members, without those that `ignored` matches. */
export function* differencesOf(
  [storedParts, payload]: Tree,
  { parts, json }: Content,
  digest: Digest,
  ignored: readonly Path[],
): Generator<string> {
  for (const label of new Set([...Object.keys(storedParts), ...Object.keys(parts)])) {
    const part = parts[label]
    if (part === undefined || storedParts[label] !== digest(part)) yield label
  }
  yield* below([], payload, json, ignored)

  function* below(
    path: Path,
    node: Node | undefined,
    text: string | undefined,
    patterns: readonly Path[],
  ): Generator<string> {
    if (isIgnored(patterns)) return
    if (typeof node !== 'object' || text?.[0] !== (Array.isArray(node) ? '[' : '{')) {
      if (text === undefined || node !== digest(text)) yield pathText(path)
      return
    }
    const stored = new Map<string | number, Node>(Array.isArray(node) ? node.entries() : Object.entries(node))
    const asked = childrenOf(text, Number.POSITIVE_INFINITY)
    for (const key of new Set([...stored.keys(), ...(asked?.keys() ?? [])])) {
      const part = key === HIDDEN ? ANY : key
      yield* below([...path, part], stored.get(key), asked?.get(key), inside(patterns, part))
    }
  }
}
