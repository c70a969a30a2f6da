/**
 * Process-wide state: one per process, even if a tool loads the package twice. tsx and Yarn's Plug'n'Play, for instance,
 * give `import` one copy and `require` another.
 *
 * Two different releases do not share state, because its shape may differ between them. Brands of errors and results have no
 * version in their names, so each release recognises those of the others.
 *
 * @module
 */

/** `scripts/build/main.ts` puts the version here. */
declare const VERSION: string | undefined

export const PACKAGE_VERSION: string = typeof VERSION === 'string' ? VERSION : 'sources'

/** Part of every name that copies of one release have in common. Keep its form: other releases read the version from it. */
export const RELEASE: string = `effectively-once ${PACKAGE_VERSION}`

const states = globalThis as unknown as Record<symbol, object | undefined>

/** Returns the state called `name`; the first copy that asks for it makes it. */
export function processWide<State extends object>(name: string, make: () => State): State {
  const key = Symbol.for(`${RELEASE} ${name}`)
  states[key] ??= make()
  return states[key] as State
}

/** The versions that have state in this process. */
export function loadedVersions(): readonly string[] {
  const names = Object.getOwnPropertySymbols(globalThis).map((key) => key.description ?? '')
  return [...new Set(names.flatMap((name) => /^effectively-once (\d\S*) /.exec(name)?.[1] ?? []))]
}
