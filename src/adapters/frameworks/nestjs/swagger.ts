/**
 * Swagger: describes guarded handlers in the document of `@nestjs/swagger`.
 *
 * @module
 */

import { GuardedOperations } from '../../../http/openapi/document.ts'
import { describe } from '../../../shared/options.ts'
import { type Controller, methodsOf } from './decorated-handler-registry.ts'
import { optionsOfInterceptor } from './interceptor.ts'
import { addExtension, interceptorsOf, isRoute } from './metadata.ts'

/** The private members of Nest's application that `@nestjs/swagger` reads too. */
interface Application {
  readonly config?: { getGlobalInterceptors(): readonly object[] }
  readonly container?: {
    getModules(): ReadonlyMap<string, { readonly controllers: ReadonlyMap<unknown, { readonly metatype: Controller }> }>
  }
}

/**
 * Returns the document of `@nestjs/swagger` with the key and the guard's responses on each guarded handler:
 * `withIdempotency(app, () => SwaggerModule.createDocument(app, config))`. Validation and serialisation do not change.
 *
 * @throws {TypeError} An argument, or an option of `@Idempotent()`, is wrong.
 */
export function withIdempotency<Document extends object>(app: object, createDocument: () => Document): Document {
  const { config, container } = (app ?? {}) as Application
  if (config === undefined || container === undefined || typeof createDocument !== 'function') {
    throw new TypeError(
      `withIdempotency takes Nest's application and a function that creates the document, got ${describe(app)} and ${describe(createDocument)}`,
    )
  }
  const operations = new GuardedOperations()
  const wrappers = [...container.getModules().values()].flatMap(({ controllers }) => [...controllers.values()])
  const handlers = [...new Set(wrappers.map(({ metatype }) => metatype))].flatMap((controller) =>
    methodsOf(controller)
      .filter(([, handler]) => isRoute(handler))
      .map(([name, handler]) => {
        const interceptors = [...config.getGlobalInterceptors(), ...[controller, handler].flatMap(interceptorsOf)]
        const [guard] = interceptors.flatMap((one) => optionsOfInterceptor.get(one)?.(controller, handler) ?? [])
        const { prototype } = controller
        const former = Reflect.getOwnPropertyDescriptor(prototype, name)
        return { prototype, name, former, value: standIn(handler, guard && operations.marker(guard)) }
      }),
  )
  try {
    for (const { prototype, name, value } of handlers) {
      Reflect.defineProperty(prototype, name, { value, configurable: true })
    }
    return operations.describe(createDocument())
  } finally {
    for (const { prototype, name, former } of handlers) {
      if (former === undefined) Reflect.deleteProperty(prototype, name)
      else Reflect.defineProperty(prototype, name, former)
    }
  }
}

/**
 * Controllers with different guards may inherit one handler, so the marker cannot go on the handler itself. Each gets its own
 * function while the document is made, which inherits the handler's name and metadata.
 */
function standIn(handler: object, marker: object | undefined): object {
  const copy = Object.setPrototypeOf(() => {}, handler)
  Reflect.deleteProperty(copy, 'name')
  if (marker !== undefined) addExtension(copy, marker)
  return copy
}
