/**
 * Route identity: method and path pattern without their spelling. `POST /Orders/:id/pay/` and `POST /orders/[orderId]/pay` are
 * both `POST /orders/{}/pay`.
 *
 * If two routes get one identity, a key that is used on both is refused as a mismatch, because the path is in the fingerprint.
 * If one route gets two, a retry runs again. So a doubtful spelling counts as a parameter.
 *
 * @module
 */

/** A longer name cannot be a part of a scope. */
const ROUTE = /^(POST|PATCH|PUT|DELETE) (\/\S{0,255})$/

/** `(\d+)` of Express 4 and Fastify, `{[0-9]+}` of Hono. Braces that begin with `/` or `.` are an optional part of Express 5. */
const CONSTRAINT = String.raw`\((?:[^()]|\([^()]*\))*\)|\{(?![/.]:)(?!/)(?:[^{}]|\{[^{}]*\})*\}`

/** A colon after a word is text, as in `/orders/:id:cancel`, except in `/v:version`. */
const NAMED = String.raw`(?<=[/.,@~{(-]|/v):(?:[\p{ID_Continue}$]+|"[^"]*")(?:${CONSTRAINT})?`

/** In this order. */
const SPELLINGS: readonly (readonly [spelling: RegExp, meaning: string])[] = [
  [new RegExp(NAMED, 'gu'), '{}'],
  // Wildcards: Next.js, Express 5, Express 4.
  [/\[\[?\.\.\.[\w-]+\]\]?|\{\*\w+\}|\{\}[*+]|\(\.\*\)|\*\w*/g, '*'],
  // OpenAPI, Next.js.
  [/\{[\w-]+\}|\[[\w-]+\]/g, '{}'],
  // An optional parameter of Express 5, as the others write it.
  [/\{([/.])\{\}\}/g, '$1{}?'],
  [/\\:|::/g, ':'],
  [/\/{2,}/g, '/'],
  [/(?<=.)\/$/g, ''],
]

/** The identity of an operation's name; undefined for a name that is not a method and a path, such as `orders.create`. */
export function routeIdentity(operation: string): string | undefined {
  const [, method, path] = ROUTE.exec(operation) ?? []
  if (path === undefined) return undefined
  const pattern = SPELLINGS.reduce((text, [spelling, meaning]) => text.replace(spelling, meaning), path.toLowerCase())
  return `${method} ${pattern}`
}
