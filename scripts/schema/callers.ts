import type { Catalog } from './catalog.ts'

/**
 * The functions that neither `statements` nor a table reaches, directly or through other functions. They stay in the schema,
 * because an older release may run beside this one.
 */
export function uncalledFunctions({ tables, functions }: Catalog, statements: string): ReadonlySet<string> {
  const called = new Set([...callsIn(statements), ...callsIn(JSON.stringify(tables))])
  for (const caller of called) {
    const bodies = functions.filter(({ name }) => name === caller).map(({ body }) => body)
    for (const name of bodies.flatMap(callsIn)) called.add(name)
  }
  return new Set(functions.map(({ name }) => name).filter((name) => !called.has(name)))
}

/** The schema is `:schema` in a statement, an interpolated name in TypeScript, and its real name in the catalog. */
function callsIn(text: string): readonly string[] {
  const code = text.replaceAll(/^\s*--.*/gm, '')
  return [...code.matchAll(/schema\w*[")}]*\.(\w+)\(/gi)].map(([, name = '']) => name)
}
