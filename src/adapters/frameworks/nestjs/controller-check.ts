/**
 * Controller check: finds the decorated controllers of an application at its start, and reports those that have no guard.
 *
 * `@Idempotent()` gives its class an interceptor that changes no request. Nest creates it with the controller and calls
 * its lifecycle hooks. A missing module is reported and is not an error, because unit tests create controllers without it.
 *
 * @module
 */

import { tap } from 'rxjs'
import { processWide } from '../../../shared/process-wide.ts'
import { Reporter } from '../../../shared/reporter.ts'
import { type Controller, decorationOf } from './decorated-handler-registry.ts'
import { isIntercepted, type NestInterceptor } from './interceptor.ts'
import { changeInterceptors, injectOptional } from './metadata.ts'

/** The token under which the module provides its `Preparer`. */
export const PREPARER = 'effectively-once:guards'

export interface Preparer {
  /** @throws {TypeError} An option of `@Idempotent()` is wrong. */
  prepare(controller: Controller): void
}

const state = /* @__PURE__ */ processWide('controller checks', () => ({
  checks: new WeakSet<object>(),
  hasOwnInterceptor: false,
}))

/** The application installs an interceptor itself. Only a request can show which controllers it covers. */
export function expectOwnInterceptor(): void {
  state.hasOwnInterceptor = true
}

/** Gives a controller its check, in the place of an earlier or inherited one. */
export function addCheck(controller: Controller): void {
  const check = checkOf(controller)
  injectOptional(check, PREPARER)
  state.checks.add(check)
  changeInterceptors(controller, (all) => [...all.filter((other) => !state.checks.has(other)), check])
}

function checkOf(controller: Controller): object {
  const reporter = new Reporter()
  const report = () =>
    reporter.report(
      'not-guarded',
      `@Idempotent() in ${controller.name} protects nothing: add IdempotencyModule.forRoot() to the imports of your root module`,
    )
  return class IdempotentCheck implements NestInterceptor {
    /** Partial, because `useMocker` in a test injects any object. */
    readonly preparer: Partial<Preparer> | undefined

    constructor(preparer?: Partial<Preparer>) {
      this.preparer = preparer
    }

    onApplicationBootstrap(): void {
      if (this.preparer !== undefined) this.preparer.prepare?.(controller)
      else if (!state.hasOwnInterceptor) report()
    }

    intercept(...[context, next]: Parameters<NestInterceptor['intercept']>) {
      if (this.preparer !== undefined || isIntercepted(context)) return next.handle()
      // After the handler, because the guard's interceptor may come after this one.
      const complete = () => {
        if (!isIntercepted(context) && decorationOf(context.getClass(), context.getHandler(), reporter) !== undefined)
          report()
      }
      return next.handle().pipe(tap({ complete }))
    }
  }
}
