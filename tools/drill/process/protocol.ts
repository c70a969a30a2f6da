/**
 * Protocol: the messages between the drill and a process of the handler.
 *
 * @module
 */

import type { DrillWorld } from '../file/format.ts'
import type { TlsOptions } from './outgoing-tls.ts'

export type ToProcess =
  | { readonly kind: 'start'; readonly world: DrillWorld; readonly serves: boolean }
  | { readonly kind: 'job'; readonly call: number; readonly job: unknown }
  /** Answered with `pong` as soon as the event loop is free. */
  | { readonly kind: 'ping' }

export type FromProcess =
  /** The module is loaded, nothing has been started. */
  | { readonly kind: 'loaded' }
  /** `port` is that of the handler's server, if it has one. */
  | { readonly kind: 'started'; readonly port?: number }
  | { readonly kind: 'failed'; readonly message: string }
  | { readonly kind: 'pong' }
  /** The process is ending by itself. */
  | { readonly kind: 'exiting'; readonly cause: string }
  | { readonly kind: 'done'; readonly call: number; readonly error?: string }
  | {
      readonly kind: 'outgoing'
      readonly localPort: number
      readonly host: string
      readonly port: number
      /** Set for a Unix socket. */
      readonly path?: string | undefined
      /** Set if the gateway must connect with TLS. */
      readonly tls?: TlsOptions | undefined
    }

/** The command line of a process, as JSON. */
export interface ProcessArguments {
  /** The module with the drill. */
  readonly module: string
  /** Shared by the processes of one drill. */
  readonly folder: string
  readonly wirePort: number
  readonly outgoingPort: number
  readonly hosts: readonly string[]
}
