/**
 * Packed tree: a digest tree (./digest-tree.ts) within a budget of bytes.
 *
 * The digests get shorter, and none is dropped: a later `ignoreMembers` may name any member. Each record has a secret key of its
 * own, so no collision can be prepared, and a changed member keeps a digest of n bytes with a chance of 1 in 256^n.
 *
 * Layout: the bytes of each digest, their number (16 bits), the digests; then the tree's JSON with 0 for each digest, deflated.
 *
 * @module
 */

import type { Tree } from './digest-tree.ts'

/** With it, the record of a request and its response take at most an eighth of a page of PostgreSQL. */
export const TREE_BYTES_MAX = 450
/** It comes before the budget. */
export const DIGEST_BYTES_MIN = 5
const DIGEST_BYTES_MAX = 12
const HEAD_BYTES = 3
/** The defaults make zlib clear 256 KiB for each call. */
const SMALL = { windowBits: 11, memLevel: 4, chunkSize: 1_024 }

/** Loaded at first use, like ../../shared/crypto.ts. */
const zlib = () => process.getBuiltinModule('node:zlib')

/** The payloads of a route have few shapes, and setting zlib up costs more than all digests of a small one. */
const shapes: Map<string, Buffer> = new Map()
const SHAPES_MAX = 200
const SHAPE_CHARS_MAX = 8_192

function deflated(json: string): Buffer {
  const deflate = () => zlib().deflateRawSync(json, SMALL)
  if (json.length > SHAPE_CHARS_MAX) return deflate()
  if (shapes.size >= SHAPES_MAX) shapes.clear()
  return shapes.getOrInsertComputed(json, deflate)
}

/** @param tree - Its digests are hexadecimal. */
export function packed(tree: Tree): Buffer {
  const digests: string[] = []
  const json = JSON.stringify(tree, (_, node: unknown) => {
    if (typeof node !== 'string') return node
    digests.push(node)
    return 0
  })
  const names = deflated(json)
  const share = Math.floor((TREE_BYTES_MAX - HEAD_BYTES - names.length) / digests.length)
  const digestBytes = Math.max(DIGEST_BYTES_MIN, Math.min(share, DIGEST_BYTES_MAX))
  const head = Buffer.of(digestBytes, 0, 0)
  head.writeUInt16BE(digests.length, 1)
  const hex = digests.map((digest) => digest.slice(0, 2 * digestBytes)).join('')
  return Buffer.concat([head, Buffer.from(hex, 'hex'), names])
}

/** The tree has the first `digestBytes` of each digest. */
export function unpacked(bytes: Buffer): { readonly tree: Tree; readonly digestBytes: number } {
  const digestBytes = bytes.readUInt8(0)
  const names = zlib().inflateRawSync(bytes.subarray(HEAD_BYTES + digestBytes * bytes.readUInt16BE(1)))
  let end = HEAD_BYTES
  const tree = JSON.parse(names.toString(), (_, node: unknown) => {
    if (node !== 0) return node
    end += digestBytes
    return bytes.toString('hex', end - digestBytes, end)
  }) as Tree
  return { tree, digestBytes }
}
