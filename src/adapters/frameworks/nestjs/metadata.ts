/**
 * Metadata: the entries that Nest's own decorators write, so that this package needs no import of Nest.
 *
 * The keys are those of `@nestjs/common/constants`, the same in NestJS 10 and 11.
 *
 * @module
 */

import type { NestContext } from './interceptor.ts'

const INTERCEPTORS = '__interceptors__'
const ROUTE_ARGUMENTS = '__routeArguments__'
/** Of `@nestjs/swagger`. */
const EXTENSION = 'swagger/apiExtension'
const ROUTE = ['path', 'method', '__version__']
/** The members of Nest's enum `RequestMethod` that the guard needs. */
const METHODS = ['GET', 'POST', 'PUT', 'DELETE', 'PATCH', 'ALL']

/** Nest adds these functions by importing reflect-metadata. */
const metadata = Reflect as unknown as {
  getMetadata(key: string, target: object, name?: string | symbol): unknown
  defineMetadata(key: string, value: unknown, target: object, name?: string | symbol): void
}

/** Changes the list of `@UseInterceptors()` on a class, inherited entries included. */
export function changeInterceptors(controller: object, change: (interceptors: readonly object[]) => object[]): void {
  metadata.defineMetadata(INTERCEPTORS, change(interceptorsOf(controller)), controller)
}

/** The list of `@UseInterceptors()` on a class or a handler. */
export function interceptorsOf(target: object): readonly object[] {
  return (metadata.getMetadata(INTERCEPTORS, target) ?? []) as readonly object[]
}

/** As `@ApiExtension()` on a handler. */
export function addExtension(handler: object, extension: object): void {
  const others = metadata.getMetadata(EXTENSION, handler) as object | undefined
  metadata.defineMetadata(EXTENSION, { ...others, ...extension }, handler)
}

/** As `@Optional() @Inject(token)` on the only parameter of a constructor. */
export function injectOptional(target: object, token: string): void {
  metadata.defineMetadata('self:paramtypes', [{ index: 0, param: token }], target)
  metadata.defineMetadata('optional:paramtypes', [0], target)
}

/** As a decorator from `createParamDecorator`. */
export function addParameter(
  controller: object,
  name: string | symbol,
  index: number,
  valueOf: (context: NestContext) => unknown,
): void {
  const others = metadata.getMetadata(ROUTE_ARGUMENTS, controller, name) as object | undefined
  const parameter = { index, factory: (_data: unknown, context: NestContext) => valueOf(context), pipes: [] }
  const all = { ...others, [`effectively-once__customRouteArgs__:${index}`]: parameter }
  metadata.defineMetadata(ROUTE_ARGUMENTS, all, controller, name)
}

/** The HTTP method of a handler, or `ALL`; undefined for rare methods, and if it is not a route. */
export function methodOf(handler: object): string | undefined {
  return METHODS[metadata.getMetadata('method', handler) as number]
}

export function isRoute(handler: object): boolean {
  return metadata.getMetadata('path', handler) !== undefined
}

/** Whether one function has a copy of the other's path, HTTP method and version. */
export function isSameRoute(one: object, other: object): boolean {
  return ROUTE.every((key) => metadata.getMetadata(key, one) === metadata.getMetadata(key, other))
}
