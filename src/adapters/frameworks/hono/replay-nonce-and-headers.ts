/**
 * Replays on Hono: the headers of earlier middleware were made for this request, and the body for the first one.
 *
 * `secureHeaders` makes its nonce before the handler and sets the policy after the guard has answered, so the policy can be
 * neither stored nor replaced. The nonce is stored instead, and the page of a replay gets the new one.
 *
 * @module
 */

import { OF_EXACT_BYTES, STORED_NONCE } from '../../../domain/operation/response.ts'

interface Context {
  readonly res: Response
  get?(name: never): unknown
  header?(name: string, value: string): void
}

export function nonceOf(context: Context): string | undefined {
  const nonce = context.get?.('secureHeadersNonce' as never)
  return typeof nonce === 'string' ? nonce : undefined
}

/** Called after the handler has answered. */
export function noteNonce(context: Context): void {
  const nonce = nonceOf(context)
  if (nonce === undefined || context.res.headers.get('content-type')?.includes('html') !== true) return
  context.header?.(STORED_NONCE, nonce)
}

export async function withNonce(response: Response, nonce: string): Promise<Response> {
  const { status, headers } = response
  const stored = headers.get(STORED_NONCE)
  if (stored === null) return response
  headers.delete(STORED_NONCE)
  if (stored === nonce || headers.has('content-encoding')) return response
  for (const name of [...OF_EXACT_BYTES, 'etag']) headers.delete(name)
  // Latin-1 keeps the bytes of a page in any character set.
  const page = Buffer.from(await response.arrayBuffer()).toString('latin1')
  return new Response(Buffer.from(page.split(stored).join(nonce), 'latin1'), { status, headers })
}

/** Adds the headers of earlier middleware. Hono would lose them, or let them replace those of the answer. */
export function addEarlierHeaders(context: Context, { headers }: Response): void {
  for (const [name, value] of context.res.headers) {
    if (name !== 'content-type' && name !== 'set-cookie' && !headers.has(name)) headers.set(name, value)
  }
  // The cookies of a form's first response come last, and so win.
  const cookies = [...context.res.headers.getSetCookie(), ...headers.getSetCookie()]
  headers.delete('set-cookie')
  for (const cookie of cookies) headers.append('set-cookie', cookie)
}
