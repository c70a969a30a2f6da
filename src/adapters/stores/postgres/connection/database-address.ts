/**
 * Database address: which database a pool or a client leads to, in words for errors. Never a password.
 *
 * @module
 */

/** The details that an error can name: the schema of our tables, and the connection that was used. */
export interface DatabaseAddress {
  /** Quoted identifier. */
  readonly schema?: string | undefined
  /** A pool or a client of node-postgres. Other objects are named in general words. */
  readonly pool?: object | undefined
}

export const URL_FORM = 'postgres://USER:PASSWORD@HOST:5432/DATABASE'
const ROLE_SWITCH = /(?:^|\s)(?:-c\s*|--)role=((?:\\.|[^\s\\])+)/g

interface Target {
  readonly host?: string | undefined
  readonly port?: string | undefined
  readonly database?: string | undefined
  readonly user?: string | undefined
  /** The connection setting `options`. */
  readonly switches?: string | undefined
  /** The variable or option that the settings came from. */
  readonly from: string
}

/**
 * `PostgreSQL at db.internal:5432, database shop, user app (from DATABASE_URL)`. The pool of an embedded database has its
 * name in the option `embedded`.
 */
export function serverAt({ pool }: DatabaseAddress): string {
  const embedded = text(optionsOf(pool)?.['embedded'])
  if (embedded !== undefined) return embedded
  const target = targetOf(pool)
  if (target === undefined) return 'PostgreSQL'
  const { host, port, database, user, from } = target
  if (host === undefined) return `PostgreSQL (${from})`
  const named = [`${host}:${port}`, database && `database ${database}`, user && `user ${user}`].filter((part) => part)
  return `PostgreSQL at ${named.join(', ')} (${from})`
}

export function isEmbedded({ pool }: DatabaseAddress): boolean {
  return optionsOf(pool)?.['embedded'] !== undefined
}

/** The driver may take parts of the password of such a connection string for the host or the database, and quote them. */
export function isUnreadable({ pool }: DatabaseAddress): boolean {
  const target = targetOf(pool)
  return target !== undefined && target.host === undefined
}

/** Whether the text begins like a URL or like the folder of a socket. */
export function looksLikeUrl(connectionString: string): boolean {
  return /^([\w+.-]+:([/?]|$)|\/)/.test(connectionString)
}

/** Undefined if the pool does not show it. */
export function databaseOf({ pool }: DatabaseAddress): string | undefined {
  return targetOf(pool)?.database
}

/** Whether two pools name the same host, port and database. */
export function isSameDatabase(one: object, other: object): boolean {
  const [a, b] = [one, other].map((pool) => (isEmbedded({ pool }) ? undefined : targetOf(pool)))
  return a?.host !== undefined && a.host === b?.host && a.port === b.port && a.database === b.database
}

/** The role whose rights count: that of `-c role=`, otherwise the user; undefined if the pool does not show it. */
export function roleOf({ pool }: DatabaseAddress): string | undefined {
  const target = targetOf(pool)
  const role = [...(target?.switches ?? '').matchAll(ROLE_SWITCH)].at(-1)?.[1]?.replaceAll(/\\(.)/g, '$1')
  return role === undefined || role === 'none' ? target?.user : role
}

/** The settings as node-postgres reads them: the connection string, then options, PG variables and defaults. */
function targetOf(pool: object | undefined): Target | undefined {
  const options = optionsOf(pool)
  if (options === undefined) return undefined
  const { connectionString } = options
  const given = typeof connectionString === 'string' && connectionString !== ''
  const parts = given ? partsOf(connectionString) : options
  if (parts === undefined) {
    const advice = 'cannot be read; write special characters of its password in percent code, such as %23 for #'
    return { from: `${originOf(String(connectionString))} ${advice}` }
  }
  const { env } = process
  const user = text(parts['user']) ?? env['PGUSER'] ?? env['USER']
  const host = text(parts['host']) ?? env['PGHOST']
  return {
    host: host ?? 'localhost',
    port: text(parts['port']) ?? env['PGPORT'] ?? '5432',
    database: text(parts['database']) ?? env['PGDATABASE'] ?? user,
    user,
    switches: text(parts['options']) ?? text(options['options']) ?? env['PGOPTIONS'],
    from: given ? `from ${originOf(connectionString)}` : sourceOf(text(parts['host']), host),
  }
}

function sourceOf(option: string | undefined, host: string | undefined): string {
  if (option !== undefined) return 'from the options of the pool'
  return host === undefined ? 'the default, because no connectionString, host or PGHOST is set' : 'from PGHOST'
}

/** Options of a pool; a client has the same names as its own members. */
function optionsOf(pool: object | undefined): Readonly<Record<string, unknown>> | undefined {
  if (pool === undefined) return undefined
  const found: unknown = 'options' in pool ? pool.options : 'database' in pool ? pool : undefined
  return typeof found === 'object' && found !== null ? (found as Readonly<Record<string, unknown>>) : undefined
}

/**
 * Undefined for a text that is not a URL, and for one with an `@` after its host: there, a password with a special
 * character was cut in two, and the rest of it would be taken for a port or a database.
 */
function partsOf(connectionString: string): Readonly<Record<string, unknown>> | undefined {
  if (!looksLikeUrl(connectionString)) return undefined
  if (connectionString.startsWith('/')) {
    const [host, database] = connectionString.split(' ')
    return { host, database }
  }
  // The driver takes an empty host after a user, where a query gives the folder of a socket.
  const complete = URL.canParse(connectionString) ? connectionString : connectionString.replace('@/', '@localhost/')
  if (!URL.canParse(complete)) return undefined
  const { username, hostname, port, pathname, search, hash, searchParams } = new URL(complete)
  const query = search.replaceAll(/[?&](user|password|application_name)=[^&]*/g, '')
  if (`${pathname}${query}${hash}`.includes('@')) return undefined
  return {
    user: searchParams.get('user') ?? decoded(username),
    host: searchParams.get('host') ?? decoded(hostname),
    port: searchParams.get('port') ?? port,
    options: searchParams.get('options'),
    database: decoded(pathname.slice(1)),
  }
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

/** The variable that holds this text, else the option. */
function originOf(connectionString: string): string {
  const { env } = process
  const name = ['DATABASE_URL', ...Object.keys(env)].find((variable) => env[variable] === connectionString)
  return name ?? 'the connectionString of the pool'
}

function text(value: unknown): string | undefined {
  return typeof value === 'number' || (typeof value === 'string' && value !== '') ? String(value) : undefined
}
