/**
 * Content encoding: a stored answer in a form that the caller of a repeat reads.
 *
 * A response may be compressed inside the guard: by the handler, a hook of Fastify or middleware of Koa. The compressed
 * bytes are stored then, and a repeat may come from a client that cannot read them (RFC 9110, section 12.5.3).
 *
 * @module
 */

import { OF_EXACT_BYTES } from '../../domain/operation/response.ts'
import type { RequestHeaders } from '../../fingerprint/request.ts'
import { decompress } from '../../shared/content-codings.ts'
import { requestHeader } from '../request/read-header.ts'
import { headerOf, type WholeResponse } from './response.ts'

/** Most bytes of a decoded answer. */
const DECODED_BYTES_MAX = 64 * 1_024 * 1_024

/** Decodes the response, unless the caller accepts its coding or it cannot be decoded. */
export async function readableFor(headers: RequestHeaders, response: WholeResponse): Promise<WholeResponse> {
  const field = headerOf(response.headers, 'content-encoding')
  if (field === undefined) return response
  const codings = listOf(field)
  const accepted = requestHeader(headers, 'accept-encoding')
  if (accepted === undefined || codings.every((coding) => accepts(accepted, coding))) return response
  let { body } = response
  for (const coding of codings.reverse()) {
    const decoded = await decompress(coding, body, DECODED_BYTES_MAX).catch(() => undefined)
    if (decoded === undefined) return response
    body = decoded
  }
  const kept = response.headers.filter(([name]) => name !== 'content-encoding' && !OF_EXACT_BYTES.includes(name))
  return { ...response, headers: kept, body }
}

function listOf(field: string): string[] {
  return field
    .split(',')
    .map((part) => part.trim().toLowerCase())
    .filter((part) => part !== '' && part !== 'identity')
}

const REFUSED = /;\s*q\s*=\s*0(?:\.0{0,3})?\s*$/

/** An entry for the coding itself takes precedence over `*`. */
function accepts(accepted: string, coding: string): boolean {
  let byStar = false
  for (const part of listOf(accepted)) {
    const name = (part.split(';')[0] ?? '').trim()
    if (name === coding) return !REFUSED.test(part)
    if (name === '*') byStar = !REFUSED.test(part)
  }
  return byStar
}
