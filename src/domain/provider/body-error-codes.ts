/**
 * Bodies of answers: the codes in them, wherever a provider puts these.
 *
 * @module
 */

import type { ProviderProfile } from './profile.ts'

/** Longer text is not read: it is unlikely to contain an error code. */
const READ_MAX = 1_048_576
const CODES_MAX = 64
/** Longer than any real code. The limit keeps every refusal small enough to store. */
const CODE_CHARS_MAX = 128
const XML_CODE = /<Code>([^<>]{1,128})<\/Code>/g

/** Bodies come as text, as bytes, or already parsed. Returns undefined for an unreadable body. */
export function readBody(body: unknown): unknown {
  if (body instanceof Uint8Array) {
    return body.length > READ_MAX ? undefined : readBody(new TextDecoder().decode(body))
  }
  if (typeof body !== 'string') return body
  if (body.length > READ_MAX) return undefined
  try {
    return JSON.parse(body) as unknown
  } catch {
    return body
  }
}

/** The values at a path of names and `*`, in a body that {@link readBody} gave. */
export function valuesAt(body: unknown, path: string): readonly unknown[] {
  let found: unknown[] = [body]
  for (const name of path.split('.')) {
    found = found.flatMap((value) => {
      if (typeof value !== 'object' || value === null) return []
      if (name === '*') return Object.values(value).slice(0, CODES_MAX) as unknown[]
      return Object.hasOwn(value, name) ? [Reflect.get(value, name) as unknown] : []
    })
  }
  return found.filter((value) => value !== undefined && value !== null).slice(0, CODES_MAX)
}

/** The codes in a body, at most 64 of at most 128 characters: texts and numbers at `paths`; in XML, the content of `<Code>`. */
export function codesIn(body: unknown, paths: readonly string[]): readonly string[] {
  if (typeof body === 'string') return [...body.matchAll(XML_CODE)].map((match) => match[1] ?? '').slice(0, CODES_MAX)
  return paths
    .flatMap((path) => valuesAt(body, path).map((value) => (path === '__type' ? withoutNamespace(value) : value)))
    .flatMap((value) => (typeof value === 'string' || typeof value === 'number' ? [String(value)] : []))
    .slice(0, CODES_MAX)
    .map((code) => code.slice(0, CODE_CHARS_MAX))
}

/** Those of the lower-case `phrases` that a text at the path contains. */
export function phrasesIn(body: unknown, { at, phrases }: NonNullable<ProviderProfile['codesInText']>): string[] {
  const texts = valuesAt(body, at).filter((value) => typeof value === 'string')
  return phrases.filter((phrase) => texts.some((text) => text.toLowerCase().includes(phrase)))
}

/** AWS sends `namespace#Code`, of which its SDK keeps the code. */
function withoutNamespace(type: unknown): unknown {
  return typeof type === 'string' ? type.slice(type.indexOf('#') + 1) : type
}
