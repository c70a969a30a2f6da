/**
 * Reads a `.sql` file of src: named statements with named parameters, written so that psql runs them as they stand.
 * CONTRIBUTING.md describes the format.
 */
import { hash } from 'node:crypto'

export interface Parameter {
  readonly name: string
  /** The PostgreSQL type of its first cast. */
  readonly type: string
}

export interface Statement {
  /** `place.name`, as the server's logs show it. */
  readonly label: string
  /** Its part of the prepared name. It changes with the text, because two releases may share a connection. */
  readonly name: string
  /** The name of its function in the generated module. */
  readonly member: string
  /** The comment lines above the statement. */
  readonly about: string
  readonly prepared: boolean
  readonly columns: readonly string[] | undefined
  /** As written in the file. */
  readonly source: string
  /** On one line, without comments, with `$1` for the first parameter. `:schema` is still in it. */
  readonly text: string
  readonly parameters: readonly Parameter[]
}

const HEADER = /^-- (name|prepared|columns): (.*)$/
/** Literals, quoted names, runs of space and comments, casts, and psql's variables with the cast that follows them. */
const TOKEN = /'[^']*'|"[^"]*"|((?:\s|--.*)+)|::|:([A-Za-z_]\w*)(?=(?::: ?((?::schema\.)?[\w.]+(?:\[\])?))?)|(\$\d|;)/g

/** @throws if a statement breaks the format. */
export function statementsOf(path: string, file: string): readonly Statement[] {
  const [top = '', ...sources] = `\n${file.replaceAll('\r\n', '\n')}`.split(/^(?=-- name: )/m)
  if (top.replaceAll(/--.*/g, '').trim() !== '')
    throw new Error(`${path}: a statement starts with "-- name: place.name"`)
  const statements = sources.map((source) => statementOf(path, source.trimEnd()))
  const twice = statements.find(({ member }, at) => statements.findIndex((other) => other.member === member) < at)
  if (twice !== undefined) throw new Error(`${path}: two statements are named ${twice.member}`)
  return statements
}

function statementOf(path: string, source: string): Statement {
  const comments = (/^(?:--.*\n)+/.exec(source)?.[0] ?? '').trimEnd().split('\n')
  const header = new Map(comments.map((line) => HEADER.exec(line)).map((found) => [found?.[1], found?.[2]]))
  const label = header.get('name') ?? ''
  const fail = (problem: string): never => {
    throw new Error(`${path}: ${label} ${problem}`)
  }
  if (!/^[a-z]+\.[a-z_\d]+$/.test(label)) fail('is not of the form place.name')
  if (!source.endsWith(';')) fail('does not end with a semicolon')

  const parameters: Parameter[] = []
  const text = source.slice(0, -1).replaceAll(TOKEN, (token, ...groups: (string | undefined)[]) => {
    const [space, name, type, refused] = groups
    if (refused !== undefined) fail(refused === ';' ? 'holds two statements' : 'has a parameter without a name')
    if (space !== undefined) return ' '
    if (name === undefined || name === 'schema') return token
    const known = parameters.findIndex((parameter) => parameter.name === name)
    if (known >= 0) return `$${known + 1}`
    return `$${parameters.push({ name, type: type ?? fail(`needs a cast at the first use of :${name}`) })}`
  })
  return {
    label,
    name: `${label.replace('.', '_')}_${hash('sha256', text).slice(0, 6)}`,
    member: label.replace(/^\w+\./, '').replaceAll(/_(\w)/g, (_, letter: string) => letter.toUpperCase()),
    about: comments
      .filter((line) => !HEADER.test(line))
      .map((line) => line.slice(3))
      .join(' '),
    prepared: header.get('prepared') !== 'no',
    columns: header.get('columns')?.split(', '),
    source,
    text: text.trim(),
    parameters,
  }
}
