/**
 * Stored result: a list of digests, a line break, and the handler's result as JSON.
 *
 * The digests let `erase` find a result by the headers and the ordering key of its request. The headers themselves are not
 * stored, because they may hold credentials.
 *
 * @module
 */

import { hash } from '../../../shared/crypto.ts'
import type { Envelope } from './envelope.ts'
import { shortened } from './identity.ts'
import { storable } from './stored-delivery.ts'

/** In place of a result that was erased. */
export const ERASED_RESULT = ''
/** In place of a result that cannot be decrypted although its key is here. Never stored. */
export const UNREADABLE_RESULT = 'unreadable'

type Name = { readonly orderingKey: string } | { readonly header: string; readonly value: string | number | bigint }

const DIGEST_CHARS = 16

export function storedResult({ mark, message, key }: Envelope, json: string): string {
  const names: Name[] = [key, message.orderingKey].flatMap((one) => (one === undefined ? [] : { orderingKey: one }))
  for (const [header, given] of Object.entries(message.headers)) {
    for (const one of [given].flat()) {
      const value = one instanceof Uint8Array ? Buffer.from(one).toString('utf8') : one
      if (typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint')
        names.push({ header, value })
    }
  }
  return `${[...new Set(names.map((name) => digestOf(mark.id, name)))].join(' ')}\n${json}`
}

export function jsonOfResult(stored: string): string {
  return stored.slice(stored.indexOf('\n') + 1)
}

/** Whether the request of this result had this header or ordering key. */
export function requestHas(stored: string, markId: string, name: Name): boolean {
  return stored.slice(0, stored.indexOf('\n')).split(' ').includes(digestOf(markId, name))
}

function digestOf(markId: string, name: Name): string {
  const parts =
    'header' in name ? [name.header.toLowerCase(), String(name.value)] : [shortened(storable(name.orderingKey))]
  return hash('sha256', JSON.stringify([markId, ...parts]), 'base64').slice(0, DIGEST_CHARS)
}
