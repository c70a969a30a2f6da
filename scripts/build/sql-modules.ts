/**
 * Turns each `NAME.sql` of src into the module `NAME.sql.ts` beside it, which git ignores. The module has a typed function
 * for each statement, so the compiler checks the parameters and a bundled application reads no file.
 */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { type Statement, statementsOf } from './sql-file.ts'

const STATEMENT_MODULE = 'src/shared/sql-statement.ts'

const filesOf = (root: string, end: string): string[] =>
  readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(end))
    .map((name) => join('src', name))
    .sort()

/** The statements of each `.sql` file that holds no functions, by its path from `root`. */
export function sqlFiles(root = '.'): Map<string, readonly Statement[]> {
  return new Map(
    filesOf(root, '.sql')
      .filter((path) => !path.endsWith('.functions.sql'))
      .map((path) => [path, statementsOf(path, readFileSync(join(root, path), 'utf8'))]),
  )
}

/** Leaves a module alone if it is current, because other processes may be reading it. */
export function writeSqlModules(root = '.'): void {
  const files = sqlFiles(root)
  for (const path of filesOf(root, '.sql.ts')) if (!files.has(path.slice(0, -3))) rmSync(join(root, path))
  for (const [path, statements] of files) {
    const target = join(root, `${path}.ts`)
    const text = moduleOf(path, statements)
    if (existsSync(target) && readFileSync(target, 'utf8') === text) continue
    // In a mutant's tree the old file is a hard link to the original.
    rmSync(target, { force: true })
    writeFileSync(target, text)
  }
}

function moduleOf(path: string, statements: readonly Statement[]): string {
  const shared = relative(dirname(path), STATEMENT_MODULE).replaceAll('\\', '/')
  const imported = statements.some(({ prepared }) => prepared)
    ? 'type SqlStatement, statementName'
    : 'type SqlStatement'
  return [
    `// Generated from ${basename(path)} by the build. Do not edit.`,
    `import { ${imported} } from '${shared}'`,
    'export interface Statements {',
    ...statements.map(signatureOf),
    '}',
    '/** `schema` is the quoted identifier. */',
    'export function statements(schema: string): Statements {',
    // Names and texts are made once: the driver looks statements up by them, which is cheap for the same string.
    ...statements.flatMap((each) => constantsOf(each).map(([key, code]) => `  const ${each.member}_${key} = ${code}`)),
    '  return {',
    ...statements.map(functionOf),
    '  }',
    '}',
    '',
  ].join('\n')
}

function signatureOf({ member, about, parameters }: Statement): string {
  const members = parameters.map(({ name, type }) => `readonly ${name}: ${typeOf(type)} | null`)
  const argument = members.length === 0 ? '' : `values: { ${members.join('; ')} }`
  return `  /** ${about.replaceAll('*/', '* /')} */\n  readonly ${member}: (${argument}) => SqlStatement`
}

function typeOf(type: string): string {
  if (type.endsWith('[]')) return 'object | string'
  if (/^(smallint|int|integer|bigint|int[248]|float8|numeric)$/.test(type)) return 'number | string'
  return { boolean: 'boolean', bytea: 'Uint8Array', timestamptz: 'Date | string' }[type] ?? 'string'
}

function constantsOf({ label, name, text, prepared, columns }: Statement): [key: string, code: string][] {
  const template = text.replaceAll(/[\\`]|\$\{/g, '\\$&').replaceAll(/:schema\b/g, '${schema}')
  const constants: [string, string][] = [['text', `\`/* effectively-once:${label} */ ${template}\``]]
  if (prepared) constants.unshift(['name', `statementName(schema, '${name}')`])
  if (columns !== undefined) constants.push(['columns', JSON.stringify(columns)])
  return constants
}

function functionOf(statement: Statement): string {
  const { member, parameters } = statement
  const constants = constantsOf(statement).map(([key]) => `${key}: ${member}_${key}`)
  const values = parameters.map(({ name }) => `values.${name}`)
  return `    ${member}: (${values.length === 0 ? '' : 'values'}) => ({ ${constants.join(', ')}, values: [${values.join(', ')}] }),`
}
