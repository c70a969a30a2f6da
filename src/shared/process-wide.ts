/**
 * Process-wide state: one per process, even if a tool loads the package twice. tsx and Yarn's Plug'n'Play, for instance,
 * give `import` one copy and `require` another.
 *
 * Two different releases do not share state, because its shape may differ between them.
 *
 * @module
 */

/** `scripts/build/main.ts` puts the version here. */
declare const VERSION: string | undefined

export const PACKAGE_VERSION: string = typeof VERSION === 'string' ? VERSION : 'sources'

/** Part of every name that copies of one release have in common. */
export const RELEASE: string = `effectively-once ${PACKAGE_VERSION}`

const states = globalThis as unknown as Record<symbol, object | undefined>

/** Returns the state called `name`; the first copy that asks for it makes it. */
export function processWide<State extends object>(name: string, make: () => State): State {
  const key = Symbol.for(`${RELEASE} ${name}`)
  states[key] ??= make()
  return states[key] as State
}
