/**
 * Swagger: describes guarded routes in the document of `@fastify/swagger`.
 *
 * @module
 */

import { GuardedOperations } from '../../../http/openapi/document.ts'
import type { RouteOptions } from '../../../http/options.ts'
import { processWide } from '../../../shared/process-wide.ts'

/** The plugin also keeps its hook in a route's `config` under this key, because tracing wraps the hooks of a route. */
export const GUARD_HOOK: unique symbol = Symbol.for('effectively-once guard hook')

/** The options of each guard, by its `preHandler`. */
export const optionsOfHook: WeakMap<object, RouteOptions<never>> = /* @__PURE__ */ processWide(
  'fastify guards',
  () => new WeakMap<object, RouteOptions<never>>(),
)

interface Transformed {
  readonly schema?: object | undefined
}

interface SwaggerRoute extends Transformed {
  readonly route: { readonly preHandler?: unknown; readonly config?: { readonly [GUARD_HOOK]?: unknown } }
}

interface SwaggerOptions {
  readonly openapi?: object
  readonly transform?: (route: SwaggerRoute) => Transformed
  readonly transformObject?: (document: { readonly openapiObject: object }) => object
}

/**
 * Extends the options of `@fastify/swagger`, so that its document has the key and the guard's responses on each guarded
 * route: `await app.register(swagger, withIdempotency({ openapi: {} }))`. Your own `transform` and `transformObject`
 * still run; the type argument `FastifyDynamicSwaggerOptions` gives them their types. Validation and serialisation do not
 * change.
 *
 * @remarks
 * It misses routes that have a `swaggerTransform`, or that get their guard from `addHook`.
 *
 * @throws {TypeError} The option `openapi` is missing: Swagger 2.0 is not supported.
 */
export function withIdempotency<Options extends object>(options: Options): Options {
  const { openapi, transform, transformObject } = (options ?? {}) as SwaggerOptions
  if (!openapi) {
    throw new TypeError(
      'withIdempotency describes OpenAPI 3, not Swagger 2.0: add the option openapi, such as openapi: {}',
    )
  }
  const operations = new GuardedOperations()
  const own: SwaggerOptions = {
    transform(given) {
      const transformed = transform?.(given) ?? {}
      const { config, preHandler } = given.route
      const hooks = [config?.[GUARD_HOOK], preHandler].flat()
      const [guard] = hooks.flatMap((hook) => optionsOfHook.get(hook as object) ?? [])
      if (guard === undefined) return transformed
      return { ...transformed, schema: { ...(transformed.schema ?? given.schema), ...operations.marker(guard) } }
    },
    transformObject(given) {
      const openapiObject = operations.describe(given.openapiObject)
      return transformObject?.({ ...given, openapiObject }) ?? openapiObject
    },
  }
  return { ...options, ...own }
}
