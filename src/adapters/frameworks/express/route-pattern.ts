/**
 * Route pattern: the whole path pattern of the route that Express has matched.
 *
 * Express shows the mount path of a router only with its values filled in (`baseUrl`), and most versions keep its pattern
 * nowhere. So the layers from the application down to the route are matched again, to find the segments that are parameters.
 *
 * @module
 */

import { unescape as unescapeSegment } from 'node:querystring'

export interface MatchedRequest {
  readonly app?: unknown
  readonly baseUrl?: string
  readonly route?: { readonly path?: unknown } | undefined
}

/** An application or a router. */
export interface Mounted {
  readonly stack?: readonly Layer[]
  readonly parent?: Mounted
  /** Express 4, where reading `router` throws. */
  readonly lazyrouter?: unknown
  readonly _router?: Mounted
  readonly router?: Mounted
}

export interface Layer {
  readonly name?: string
  readonly route?: object
  /** In a route: lower case, or undefined for all methods. */
  readonly method?: string
  readonly handle?: Mounted & { readonly length?: number }
  /** Older versions return true, and write the match on the layer. */
  match(path: string): boolean | Match
}

interface Match {
  readonly path: string
  readonly params: Readonly<Record<string, string | readonly string[] | undefined>>
}

/** Routers within routers; a router may be mounted in itself. */
const DEPTH_MAX = 16

const lastMounts = new WeakMap<
  object,
  { readonly baseUrl: string; readonly mount: string; readonly isHidden: boolean }
>()

/** undefined: Express has matched no route yet. */
export function routePatternOf({ app, baseUrl = '', route }: MatchedRequest): string | undefined {
  // Of several paths the first, so that adding another changes nothing.
  const path: unknown = Array.isArray(route?.path) ? route.path[0] : route?.path
  if (route === undefined || !(typeof path === 'string' || path instanceof RegExp)) return undefined
  if (baseUrl === '') return String(path)
  let last = lastMounts.get(route)
  if (last?.baseUrl !== baseUrl) {
    const [root, ...apps] = appsDownTo(app as Mounted | undefined)
    // A function around a router hides it. The values are safe to use then, because a retry has the same ones.
    const mount = mountOf(root, apps, baseUrl, route, 0)
    last = { baseUrl, mount: (mount ?? baseUrl).toLowerCase(), isHidden: mount === undefined }
    lastMounts.set(route, last)
  }
  return path === '/' ? last.mount : last.mount + String(path)
}

/** The pattern for events if the template has the values of a mount path, which may name a tenant. Call it after `routePatternOf`. */
export function patternWithoutMount({ baseUrl = '', route }: MatchedRequest): string | undefined {
  if (baseUrl === '' || route === undefined || lastMounts.get(route)?.isHidden !== true) return undefined
  const path = String([route.path].flat()[0])
  return path === '/' ? '/*' : `/*${path}`
}

function appsDownTo(app: Mounted | undefined): Mounted[] {
  return app === undefined ? [] : [...appsDownTo(app.parent), app]
}

/** The pattern by which `rest` leads from `mounted` to the router of `route`. */
function mountOf(
  mounted: Mounted | undefined,
  apps: readonly Mounted[],
  rest: string,
  route: object,
  depth: number,
): string | undefined {
  const layers = depth > DEPTH_MAX ? [] : layersOf(mounted)
  if (rest === '' && layers.some((layer) => layer.route === route)) return ''
  for (const layer of layers) {
    // The layer of a mounted application does not show it.
    const [inner, further] = layer.name === 'mounted_app' ? [apps[0], apps.slice(1)] : [layer.handle, apps]
    const match = layersOf(inner).length === 0 ? undefined : matchOf(layer, rest)
    if (match === undefined) continue
    const below = mountOf(inner, further, rest.slice(match.path.length), route, depth + 1)
    if (below !== undefined) return patternOf(layer, match) + below
  }
  return undefined
}

export function layersOf(mounted: Mounted | undefined): readonly Layer[] {
  const router = mounted?.lazyrouter === undefined ? (mounted?.router ?? mounted) : mounted._router
  return Array.isArray(router?.stack) ? router.stack : []
}

export function matchOf(layer: Layer, path: string): Match | undefined {
  // A copy, so that the layer keeps the match of the request that Express is routing.
  const copy = Object.create(layer) as Layer & Match
  try {
    const match = copy.match(path === '' ? '/' : path)
    if (match === false) return undefined
    const { path: matched, params } = match === true ? copy : match
    return { path: matched.replace(/\/$/, ''), params }
  } catch {
    // The path has an escape that a parameter of this layer cannot decode.
    return undefined
  }
}

/** A segment is a parameter if the layer matches it with another value, too. Comparing values fails for `/shops/shops`. */
function patternOf(layer: Layer, { path, params }: Match): string {
  const segments = path.split('/')
  const values = Object.values(params).flatMap((value) => value ?? [])
  const varies = segments.map((segment, at) => {
    const changed = segments.with(at, segment + segment.slice(-1)).join('/')
    return segment !== '' && matchOf(layer, changed)?.path === changed
  })
  // A constraint such as `:lang(en|de)` refuses the changed value.
  for (const value of values) {
    if (segments.some((segment, at) => varies[at] && segment === value)) continue
    const at = segments.lastIndexOf(value)
    if (at > 0) varies[at] = true
  }
  return segments
    .map((segment, at) => (varies[at] ? segmentPattern(unescapeSegment(segment), values) : segment))
    .join('/')
}

/** Keeps the text around parameters, as in `/v:version` and `/:from-:to`, so that a mount path is spelled like a route's own. */
function segmentPattern(text: string, values: readonly string[]): string {
  const endings = values.filter((value) => text.endsWith(value)).sort((one, other) => other.length - one.length)
  for (const value of endings) {
    const before = text.slice(0, text.length - value.length)
    if (/^v?$/i.test(before)) return `${before}{}`
    if (!/[-.,@~]$/.test(before)) continue
    const word = before.slice(0, -1)
    const earlier = values.slice(0, values.lastIndexOf(value))
    return `${earlier.some((one) => word.endsWith(one)) ? segmentPattern(word, earlier) : word}${before.slice(-1)}{}`
  }
  return '{}'
}
