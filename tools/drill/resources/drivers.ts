/**
 * Drivers: `pg` and `amqplib` from the user's project, for the drill's own connections.
 *
 * @module
 */

import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'
import { messageOf } from '../../text/error-message.ts'

export interface PgClient {
  connect(): Promise<unknown>
  query(text: string, values?: unknown[]): Promise<{ readonly rows: Record<string, unknown>[] }>
  on(event: 'error', listener: () => void): unknown
  end(): Promise<void>
}

export interface Pg {
  readonly Client: new (options: { connectionString: string; connectionTimeoutMillis: number }) => PgClient
}

export interface AmqpMessage {
  readonly content: Buffer
  readonly properties: {
    readonly messageId?: string
    readonly correlationId?: string
    readonly headers?: Readonly<Record<string, unknown>>
  }
}

export interface AmqpChannel {
  assertQueue(name: string, options: { durable: boolean }): Promise<unknown>
  checkQueue(name: string): Promise<{ readonly messageCount: number }>
  deleteQueue(name: string): Promise<unknown>
  get(name: string, options: { noAck: boolean }): Promise<AmqpMessage | false>
  on(event: 'error', listener: () => void): unknown
  publish(exchange: string, key: string, body: Buffer, options: object, done: (error: unknown) => void): boolean
}

export interface AmqpConnection {
  readonly connection?: { readonly serverProperties?: { readonly version?: string } }
  createConfirmChannel(): Promise<AmqpChannel>
  on(event: 'error', listener: () => void): unknown
  close(): Promise<void>
}

export interface Amqp {
  connect(url: string): Promise<AmqpConnection>
}

/** @throws {TypeError} The project at `path` lacks the package; the message has the command that installs it. */
export async function loadDriver<T>(name: 'pg' | 'amqplib', path: string): Promise<T> {
  let found: string
  try {
    found = createRequire(path).resolve(name)
  } catch {
    throw new TypeError(
      `the drill needs the package ${name} in the project of ${path}. Run: npm install --save-dev ${name}`,
    )
  }
  const module = (await import(pathToFileURL(found).href)) as { readonly default: T }
  return module.default
}

/** @throws {Error} The connection fails. The message names the server and its address, but no user or password. */
export async function reach<T>(what: string, url: string, connecting: Promise<T>): Promise<T> {
  try {
    return await connecting
  } catch (error) {
    // A host with several addresses fails with an AggregateError, whose own message is empty.
    const reason: unknown = error instanceof AggregateError ? error.errors[0] : error
    const message = messageOf(reason)
    throw new Error(`${what} at ${new URL(url).host} cannot be reached: ${message}`, { cause: error })
  }
}
