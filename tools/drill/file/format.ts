/**
 * Format: the default export of a drill file. A drill needs the handler and the count; everything else has a default.
 *
 * `start` runs in a process of its own that will be killed, paused and cut off. All other functions run in the drill's
 * process, so they may keep state.
 *
 * @module
 */

import type { IncomingMessage, Server, ServerResponse } from 'node:http'

/**
 * The addresses that the handler must use. They are also in the environment: DATABASE_URL, AMQP_URL and REDIS_URL
 * from the start of the process, PROVIDER_URL when `start` is called.
 */
export interface DrillWorld {
  /** A temporary database for this run, behind the proxy of the drill. */
  readonly databaseUrl: string
  /** The broker, behind the proxy. Empty if the drill names no `queues`. */
  readonly amqpUrl: string
  /** The Redis of this run, behind the proxy. Empty unless the drill has `redis: true`. */
  readonly redisUrl: string
  /** Address of the external service. Empty if the drill names no `provider`. */
  readonly providerUrl: string
}

/** The database and external service of a run, without faults, for the functions of the drill file. */
export interface DrillPlace<P extends DrillProvider = DrillProvider> {
  readonly databaseUrl: string
  readonly amqpUrl: string
  /** The Redis of the run. Throws a TypeError unless the drill has `redis: true`. */
  readonly redisUrl: string
  /** Runs one statement and returns its rows. */
  query(text: string, values?: readonly unknown[]): Promise<readonly Record<string, unknown>[]>
  /** The external service of the run. Throws a TypeError if the drill names none. */
  readonly provider: P
}

/**
 * An external service, simulated on this machine, for example `fakeProvider()`. It keeps running when the handler's
 * process is killed, so it knows which calls really took effect.
 */
export interface DrillProvider {
  /** Its address in any form that the handler understands: `http://127.0.0.1:PORT`, `smtp://…`, `mysql://…`. */
  readonly url: string
  stop(): Promise<void>
}

/**
 * A request to the handler's server. It is repeated unchanged until the answer is final.
 *
 * @remarks
 * The drill retries after 5xx, 408, 409, 423, 425 and 429. To tell "in progress" from "done", it compares a 409 or 202 with the
 * response to a repeat without any fault.
 */
export interface RequestDelivery {
  readonly path: string
  /** Default POST. */
  readonly method?: string | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** Text is sent unchanged, everything else as JSON. */
  readonly body?: unknown
}

/** A message in a RabbitMQ queue. It is published once; the broker delivers it again until it is acknowledged. */
export interface MessageDelivery {
  /** Name of the queue. It is created if `queues` does not name it. */
  readonly queue: string
  /** Text is sent unchanged, everything else as JSON. */
  readonly body?: unknown
  readonly messageId?: string | undefined
  readonly headers?: Readonly<Record<string, unknown>> | undefined
}

/** A job: the argument for the function that `start` returns. The function is called again until it resolves. */
export interface JobDelivery {
  /** Any JSON value. */
  readonly job: unknown
}

export type Delivery = RequestDelivery | MessageDelivery | JobDelivery

/**
 * The result of `start`. For requests: a listener (such as an Express app) or a server. For jobs: the function. For
 * messages: nothing.
 */
export type Started =
  | ((request: IncomingMessage, response: ServerResponse) => unknown)
  | Server
  | ((job: never) => unknown)
  | undefined
  | void

/**
 * How to count the effects: SQL whose first value is the number; a function; or a queue, whose messages are counted.
 * Copies with the same id count as one: the `messageId`, or a header or a member of equal JSON bodies with a name such
 * as `eventId` or `id`. Equal messages without an id count as several.
 */
export type Count<P extends DrillProvider = DrillProvider> =
  | string
  | ((place: DrillPlace<P>) => number | Promise<number>)
  | {
      readonly queue: string
      /** The only place of a message's id: `messageId`, `correlationId`, `headers.NAME` or `body.NAME.NAME`. */
      readonly id?: string | undefined
    }

/** The default export of a drill file. */
export interface DrillFile<P extends DrillProvider = DrillProvider> {
  /** Name for reports. Default: the name of the file. */
  readonly name?: string | undefined
  /** Creates the tables: SQL or a function. Runs once; each run gets a copy of the database. */
  readonly setUp?: string | ((place: Omit<DrillPlace, 'provider'>) => unknown) | undefined
  /**
   * Durable queues that exist, and are empty, when a run starts. `start` may declare them with its own arguments.
   *
   * @remarks
   * They must not be exclusive or auto-delete. Declare exchanges and bindings in `start`, because each run gets fresh queues. Let
   * the process exit on the connection's `error` and `close`; the drill restarts it.
   *
   * The drill also deletes the other queues that the handler has declared. On your own broker it does so only if the virtual host
   * has a throw-away name; otherwise list them here. If dead letters return after a delay, keep it below `settleMs`.
   */
  readonly queues?: readonly string[] | undefined
  /**
   * Gives each run a Redis of its own, as `redisUrl` and REDIS_URL. It holds only the keys that `setUp` wrote. Needs
   * `redis-server` or `valkey-server`. Default: a handler that connects to Redis gets an empty one in its place.
   *
   * @remarks
   * Only the handler is redirected from another Redis on this machine; if `effects` connects to the original, the drill stops.
   * Cluster and Sentinel clients do not work, so use a single server if the environment variable `DRILL` is set. A client with
   * `secureContext` or `checkServerIdentity` cannot be redirected. It is blocked only at port 6379 and at the port of a
   * `rediss://` URL in REDIS_URL or the drill file.
   *
   * The drill expires a lock itself, during a pause and after retries have failed for most of `settleMs`. A lock is a string that
   * expires within 10 minutes, and is deleted or prolonged in a run without faults. A longer one gives STUCK.
   */
  readonly redis?: boolean | undefined
  /**
   * Starts the external service for one run.
   *
   * @remarks
   * It may create a mailbox, a MySQL database or a Kafka topic, and return it with anything that `effects` needs. The drill still
   * needs `pg` and PostgreSQL, and neither restarts MySQL nor causes deadlocks in it. Locks in a Redis that it starts expire only
   * in real time.
   */
  readonly provider?: (() => P | Promise<P>) | undefined
  /**
   * Starts the handler, in a process of its own.
   *
   * @remarks
   * With Fastify, `await app.ready()` and return `app.server`. With Hono, return `getRequestListener(app.fetch)`. Ports in your
   * code are replaced by free ones. The drill causes no fault before `start` resolves.
   *
   * Connect only to the given addresses of PostgreSQL and RabbitMQ, and omit `ssl` if the environment variable `DRILL` is set.
   */
  readonly start: (world: DrillWorld) => Started | Promise<Started>
  /** The requests, messages or jobs to deliver. Each must have one effect. Default: the job `{}`. */
  readonly deliver?: Delivery | readonly Delivery[] | undefined
  /**
   * Counts the effects, which must happen once for each delivery. One count, or several by name.
   *
   * @remarks
   * A function must close its own connections, because the drill restarts servers. Let a poller or relay run at least every 2
   * seconds, or raise `settleMs`.
   */
  readonly effects: Count<P> | Readonly<Record<string, Count<P>>>
  /** Expected value of each count. Default: the number of deliveries. */
  readonly expect?: number | undefined
  /**
   * Makes the handler forget earlier deliveries, as your retention does after a while: SQL or a function. Then the same
   * is delivered again. Default: not tested.
   */
  readonly expire?: string | ((place: DrillPlace<P>) => unknown) | undefined
  /**
   * The first delivery with another payload but the same key. Default: for requests with an `Idempotency-Key`, the same
   * request with every number and text of its JSON changed, except for an owner such as `customerId`.
   *
   * @remarks
   * If a field of the body is part of your key, such as a tenant, leave that field unchanged.
   */
  readonly otherPayload?: Delivery | undefined
  /**
   * Whether all responses to the same request must have the same status and body. Default: they must for requests with an
   * `Idempotency-Key`, but one success status may follow another, such as 200 after 201.
   */
  readonly sameResponse?: boolean | undefined
  /**
   * Longest lease of the handler, milliseconds. A paused process stays paused for longer than this. Default 1_000.
   *
   * @remarks
   * The drill cannot hasten other leases, such as BullMQ's `lockDuration` and `stalledInterval`. Shorten them to this time.
   */
  readonly leaseMs?: number | undefined
  /**
   * A time longer than the handler waits for an external service, milliseconds. The drill delays an answer for this
   * time, then ends the connection. Default 2_000.
   */
  readonly timeoutMs?: number | undefined
  /**
   * If retries still fail this long after the last change, the drill stops waiting, milliseconds. It must be longer
   * than each step of the handler. Default: three leases, at least 3_000.
   */
  readonly settleMs?: number | undefined
}

/** Returns the drill file unchanged, with its types checked. */
export function defineDrill<P extends DrillProvider = DrillProvider>(file: DrillFile<P>): DrillFile<P> {
  return file
}
