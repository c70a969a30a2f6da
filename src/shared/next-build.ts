/**
 * Next.js build: `next build` loads the module of each route, usually without the secrets and the database of production.
 *
 * @module
 */

export function isBuild(): boolean {
  return process.env['NEXT_PHASE'] === 'phase-production-build'
}

/** Runs a check of secrets. In a build its error is dropped, so the caller must fail when the secrets are used. */
export function excusedInBuild<T>(check: () => T): T | undefined {
  try {
    return check()
  } catch (error) {
    if (isBuild()) return undefined
    throw error
  }
}
