/**
 * Whole answers and the headers of node's `ServerResponse`, in both directions.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import { ownsSocket } from '../../patches/http/internals.ts'
import { groupedHeaders, type HeaderList, type StatusResponse, type WholeResponse } from '../response/response.ts'

/** A header as node keeps it. */
export type HeaderEntry = readonly [name: string, value: number | string | string[]]

/** Does nothing if the response has begun. Headers of outer middleware stay. */
export function sendWhole(response: ServerResponse, answer: StatusResponse): void {
  if (response.headersSent || response.writableEnded) return void answer.events?.cancel()
  if (answer.events !== undefined) {
    writeHeaders(response, answer.headers)
    response.statusCode = answer.status
    // The caller connects again after an error.
    return void process
      .getBuiltinModule('node:stream/promises')
      .pipeline(answer.events, response)
      .catch(() => {})
  }
  setHead(response, answer)
  if (answer.body.byteLength === 0) response.end()
  else response.end(answer.body)
}

export function setHead(response: ServerResponse, { status, headers, body }: WholeResponse): void {
  writeHeaders(response, headers)
  response.statusCode = status
  // Only a real server counts the body itself. A serverless wrapper would take it for a chunked one, and find no chunk.
  if (hasBody(status) && !response.hasHeader('transfer-encoding'))
    response.setHeader('content-length', String(body.byteLength))
}

/** Node.js ignores the body of these statuses. */
export function hasBody(status: number): boolean {
  return status !== 204 && status !== 304
}

/** HTTP/2 has no reason phrases, and Node.js warns if they are used there. */
export function reasonPhraseOf(response: ServerResponse): string | undefined {
  return ownsSocket(response) ? response.statusMessage : undefined
}

export function setReasonPhrase(response: ServerResponse, reason: string | undefined): void {
  if (ownsSocket(response)) response.statusMessage = reason as string
}

/** HTTP/2 forbids `connection`, and Node.js warns of it. */
export function writeHeaders(response: ServerResponse, headers: HeaderList): void {
  for (const [name, value] of groupedHeaders(headers))
    if (name !== 'connection' || ownsSocket(response)) response.setHeader(name, value)
}

export function headerEntries(response: ServerResponse): HeaderEntry[] {
  const entries: HeaderEntry[] = []
  for (const name of response.getHeaderNames()) {
    const value = response.getHeader(name)
    if (value !== undefined) entries.push([name, value])
  }
  return entries
}

export function headerList(response: ServerResponse): HeaderList {
  const list: [name: string, value: string][] = []
  for (const [name, value] of headerEntries(response)) {
    if (Array.isArray(value)) for (const one of value) list.push([name, one])
    else list.push([name, String(value)])
  }
  return list
}
