/**
 * Public post: a request that connects only to a public address. A name may resolve differently each time, so the rule is applied to
 * the look-up of the socket itself. `fetch` offers no access to that without a package.
 *
 * @module
 */

import { lookup } from 'node:dns'
import { request as plainRequest } from 'node:http'
import { request as tlsRequest } from 'node:https'
import { isIP, type LookupFunction } from 'node:net'
import { isPrivateAddress } from './private-address.ts'

export interface Post {
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
  readonly signal: AbortSignal
}

export type Head = Pick<Response, 'status' | 'headers'>

/** Fails as `fetch` does. Of the response's headers it keeps those that say when to retry. */
export function publicPost(
  url: URL,
  { method, headers, body, signal }: Post,
  isRefused: (address: string) => boolean = isPrivateAddress,
): Promise<Head> {
  const checkedLookup: LookupFunction = (name, options, done) =>
    lookup(name, options, (error, found, family) => {
      if (error !== null) return done(error, [])
      const addresses = typeof found === 'string' ? [found] : found.map(({ address }) => address)
      done(addresses.some(isRefused) ? refusal() : null, found, family)
    })
  return new Promise((resolve, reject) => {
    const fail = (cause: Error) => reject(new TypeError('fetch failed', { cause }))
    // A socket looks up only names.
    if (isIP(hostOf(url)) !== 0 && isRefused(hostOf(url))) return fail(refusal())
    // A shared agent could reuse a connection that other code has opened.
    const options = {
      method,
      headers: { 'user-agent': 'node', ...headers },
      signal,
      agent: false,
      lookup: checkedLookup,
    }
    const request = (url.protocol === 'https:' ? tlsRequest : plainRequest)(url, options, (response) => {
      const kept = Object.entries(response.headers).filter(([name]) => /^(retry-after|date$)/.test(name))
      resolve({ status: response.statusCode ?? 0, headers: new Headers(kept as [string, string][]) })
      response.destroy()
    })
    // After a 101, the request closes without a response or an error.
    request.on('error', fail).on('close', () => fail(new Error('the receiver has sent no response')))
    request.end(body)
  })
}

function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, '')
}

function refusal(): Error {
  return Object.assign(new Error('the receiver has a private address'), { code: 'PRIVATE_ADDRESS' })
}
