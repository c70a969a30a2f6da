/**
 * Members of a form, URL-encoded or multipart: each field is a member, under its name as it was sent.
 *
 * @module
 */

import { hash } from '../../shared/crypto.ts'
import { formPairs } from '../form.ts'
import { lengthPrefixed } from '../length-prefixed-fields.ts'
import type { MediaType } from '../media-type.ts'
import { type MultipartPart, multipartParts } from '../multipart.ts'
import { inside, isIgnored, type Path } from './path.ts'

export interface Form {
  /** An object with a hash for each name. */
  json(): string
  /** The body without the ignored fields. */
  without(patterns: readonly Path[]): Uint8Array
}

interface Field {
  readonly name: string
  /** The field as a part of the body. */
  readonly bytes: Buffer
}

/** undefined if the body is not a form. */
export function formOf(bytes: Uint8Array, type: MediaType): Form | undefined {
  if (type.essence === 'application/x-www-form-urlencoded') return encodedForm(bytes)
  const boundary = type.parameters.get('boundary') ?? ''
  const parts = type.essence.startsWith('multipart/') ? multipartParts(bytes, boundary) : undefined
  return parts && multipartForm(parts, boundary)
}

function encodedForm(body: Uint8Array): Form {
  const texts = Buffer.from(body).toString('latin1').split('&')
  const fields = texts.map((text) => {
    const bytes = Buffer.from(text, 'latin1')
    return { name: formPairs(bytes)[0]?.[0].toString() ?? '', bytes }
  })
  // Text without `=` is a piece of a value, such as `Sons` in `to=Smith&Sons`. The empty name is never shown.
  const member = ({ name, bytes }: Field) => ({
    name: bytes.includes('=') ? name : '',
    bytes: lengthPrefixed(formPairs(bytes).flat()),
  })
  return {
    json: () => jsonOf(fields.map(member)),
    without: (patterns) => Buffer.from(kept(fields, patterns).join('&'), 'latin1'),
  }
}

const NAME = /^form-data; *name="([^"\\]*)"(?:;|$)/i

function multipartForm(parts: readonly MultipartPart[], boundary: string): Form {
  const fields = parts.map(({ headers, content }) => {
    const [only, second] = headers.filter(([name]) => name === 'content-disposition')
    const name = second === undefined ? NAME.exec(only?.[1].toString() ?? '')?.[1] : undefined
    const head = headers.map(([header, value]) => `${header}: ${value.toString('latin1')}\r\n`).join('')
    return { name: name ?? '', bytes: Buffer.concat([Buffer.from(`${head}\r\n`, 'latin1'), content]) }
  })
  return {
    json: () => jsonOf(fields),
    without(patterns) {
      // An empty part comes first, because a body without parts is compared by its bytes, which contain the boundary.
      const texts = ['\r\n', ...kept(fields, patterns)].map((text) => `--${boundary}\r\n${text}\r\n`)
      return Buffer.from(`${texts.join('')}--${boundary}--`, 'latin1')
    },
  }
}

function kept(fields: readonly Field[], patterns: readonly Path[]): string[] {
  return fields.filter(({ name }) => !isIgnored(inside(patterns, name))).map(({ bytes }) => bytes.toString('latin1'))
}

function jsonOf(fields: readonly Field[]): string {
  const hashes = new Map<string, string>()
  for (const { name, bytes } of fields) {
    if (bytes.length > 0) hashes.set(name, (hashes.get(name) ?? '') + hash('sha256', bytes, 'base64'))
  }
  const members = [...hashes.keys()].sort().map((name) => `${JSON.stringify(name)}:"${hashes.get(name)}"`)
  return `{${members.join(',')}}`
}
