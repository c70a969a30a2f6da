import type { Catalog } from './catalog.ts'

/**
 * Each function is either installed from a source file and in use, or retired.
 *
 * @param statements - The code that may call functions.
 * @param retired - See ./retired-functions.ts.
 */
export function functionProblems(
  { tables, functions }: Catalog,
  statements: string,
  retired: readonly string[],
): readonly string[] {
  const live = functions.filter(({ hasSource }) => hasSource)
  const called = new Set([...callsIn(statements), ...callsIn(JSON.stringify(tables))])
  for (const caller of called) {
    const bodies = live.filter(({ name }) => name === caller).map(({ body }) => body)
    for (const name of bodies.flatMap(callsIn)) called.add(name)
  }
  // A table's name before a list of columns looks like a call.
  for (const { name } of tables) called.delete(name)
  const list = 'scripts/schema/retired-functions.ts'
  return [
    ...[...called]
      .filter((name) => !live.some((one) => one.name === name))
      .map((name) => `${name} is called, but has no source file`),
    ...functions
      .filter(({ name, form, hasSource }) => !retired.includes(form) && !(hasSource && called.has(name)))
      .map(({ form, hasSource }) =>
        hasSource
          ? `${form} is called by nothing: delete it, and list it in ${list} if the last release calls it`
          : `${form} has no source file: list it in ${list} if the last release calls it, or else drop it in a migration`,
      ),
    ...retired
      .filter((form) => !functions.some((one) => one.form === form))
      .map((form) => `${form} is in ${list}, but not in the database`),
  ]
}

/** The schema is `:schema` in a statement, an interpolated name in TypeScript, and its real name in the catalog. */
function callsIn(text: string): readonly string[] {
  const code = text.replaceAll(/^\s*--.*/gm, '')
  return [...code.matchAll(/(?::schema|schema\w*\)?\}|schema_being_read"?)\.(\w+)\(/gi)].map(([, name = '']) => name)
}
