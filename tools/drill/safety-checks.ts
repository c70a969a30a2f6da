/**
 * Safety checks: a drill kills processes and empties queues, so it runs only where no data can be lost.
 *
 * @module
 */

const BRAND = Symbol.for('effectively-once.DrillRefused')

/** The drill refused to run, because data could be lost. The message says what to change. */
export class DrillRefused extends Error {
  override readonly name = 'DrillRefused'

  constructor(message: string, options?: { readonly cause?: unknown }) {
    super(message, options)
    Object.defineProperty(this, BRAND, { value: true })
  }

  /** True for errors of another installed copy of the package as well. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === 'object' && value !== null && BRAND in value
  }
}

export interface Permissions {
  /** Hosts outside of this machine that may be reached. */
  readonly allowHosts: readonly string[]
  /** Name of a database or virtual host that may be used although it is not marked as throw-away. */
  readonly throwAway: string | undefined
}

const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|\[?::1\]?)$/i
const THROW_AWAY_NAME = /(^|[_-])(drill|test|tests|testing|tmp|temp|scratch|throwaway|ci)([_-]|\d*$)/i
/** Keys that move real money or mail, as providers mark them. */
const LIVE_KEY = /\b(?:(?:sk|rk|pk|rzp|key|api)_live_[A-Za-z0-9]{8,}|live_[A-Za-z0-9]{24,})/

/** A database with this table is throw-away. */
export const MARKER_TABLE = 'effectively_once_throw_away'

/** Whether the name of a database or virtual host says that its data may be destroyed. */
export const isThrowAway = (name: string, { throwAway }: Permissions): boolean =>
  throwAway === name || THROW_AWAY_NAME.test(name)

/** @throws {DrillRefused} NODE_ENV is production. */
export function refuseProduction(env: Readonly<Record<string, string | undefined>>): void {
  if (env['NODE_ENV'] !== 'production') return
  throw new DrillRefused(
    'NODE_ENV is production. A drill kills processes and repeats requests, so run it with NODE_ENV=test',
  )
}

/**
 * @throws {DrillRefused} The host is neither this machine nor allowed by name. @throws {TypeError} The URL has no host,
 *   or overrides it in a parameter.
 */
export function refuseHost(url: string, what: string, { allowHosts }: Permissions): void {
  const { hostname, searchParams } = URL.canParse(url) ? new URL(url) : { hostname: '', searchParams: undefined }
  // Drivers follow these parameters, wherever the URL seems to lead.
  if (hostname === '' || ['host', 'hostaddr', 'port'].some((name) => searchParams?.has(name))) {
    throw new TypeError(
      `the URL of ${what} must look like scheme://user@127.0.0.1:port/name, without a host after the name`,
    )
  }
  if (LOOPBACK.test(hostname) || allowHosts.includes(hostname)) return
  throw new DrillRefused(`${what} is on another machine, ${hostname}. To allow that, use --allow-host ${hostname}`)
}

/** @throws {DrillRefused} for a database that nothing marks as throw-away. `hasMarker` looks for the marker table. */
export async function refuseDatabase(
  url: string,
  permissions: Permissions,
  hasMarker: () => Promise<boolean>,
): Promise<void> {
  refuseHost(url, 'the database', permissions)
  const name = decodeURIComponent(new URL(url).pathname.slice(1))
  if (isThrowAway(name, permissions) || (await hasMarker())) return
  throw new DrillRefused(
    `The drill destroys data, and database ${name} may contain some that you need. Use a database with "drill" or ` +
      `"test" in its name, create the table ${MARKER_TABLE} in this one, or use --throw-away ${name}`,
  )
}

/**
 * A drill deletes its queues and makes them anew.
 *
 * @throws {DrillRefused} A queue exists already, and the name of its virtual host does not mark it as throw-away.
 */
export async function refuseQueues(
  vhost: string,
  queues: readonly string[],
  permissions: Permissions,
  isThere: (queue: string) => Promise<boolean>,
): Promise<void> {
  if (isThrowAway(vhost, permissions)) return
  for (const queue of queues) {
    if (!(await isThere(queue))) continue
    throw new DrillRefused(
      `The drill empties its queues, and the broker already has a queue ${queue} (virtual host ${vhost}). Use a virtual ` +
        `host with "drill" or "test" in its name, or --throw-away ${vhost}`,
    )
  }
}

/** @throws {DrillRefused} An environment variable or the drill file holds a live key of a provider. */
export function refuseLiveKeys(env: Readonly<Record<string, string | undefined>>, source: string): void {
  const variable = Object.keys(env).find((name) => LIVE_KEY.test(env[name] ?? ''))
  if (variable !== undefined) {
    throw new DrillRefused(`${variable} contains a live key of a provider. Unset it, because a drill repeats calls`)
  }
  if (hasLiveKey(source)) {
    throw new DrillRefused('The drill file contains a live key of a provider. Remove it, because a drill repeats calls')
  }
}

/** Whether a text holds a key that a provider marks as live. */
export const hasLiveKey = (text: string): boolean => LIVE_KEY.test(text)
