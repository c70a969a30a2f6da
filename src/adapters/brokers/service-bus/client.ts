/**
 * The members of `@azure/service-bus` 7 that the adapter calls.
 *
 * @module
 */

import type { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'

interface Abortable {
  readonly abortSignal?: Pick<AbortSignal, 'aborted' | 'addEventListener' | 'removeEventListener'>
}

export interface BusMessage {
  readonly body: Uint8Array
  readonly messageId: string
  readonly subject: string
  readonly contentType: string
  readonly applicationProperties: Record<string, string>
  sessionId?: string
  replyTo?: string
  correlationId?: string
}

export interface BusSender {
  createMessageBatch(options: Abortable): Promise<{ tryAddMessage(message: BusMessage): boolean }>
  sendMessages(messages: BusMessage | BusMessage[], options: Abortable): Promise<void>
  close(): Promise<void>
}

export interface BusReceived {
  readonly body: unknown
  readonly messageId?: unknown
  readonly correlationId?: unknown
  readonly subject?: string
  readonly contentType?: string
  readonly sessionId?: string
  readonly replyTo?: string
  readonly applicationProperties?: Readonly<Record<string, unknown>>
  /** Earlier deliveries. */
  readonly deliveryCount?: number
  readonly sequenceNumber?: { toString(): string }
  readonly enqueuedTimeUtc?: Date
  readonly lockedUntilUtc?: Date
  readonly _rawAmqpMessage?: { readonly bodyType?: string; readonly properties?: { readonly contentEncoding?: string } }
}

export interface BusHandlers {
  processMessage(message: BusReceived): Promise<void>
  processError(args: { readonly error: unknown }): Promise<void>
}

export interface BusReceiver {
  subscribe(
    handlers: BusHandlers,
    options: Abortable & { readonly autoCompleteMessages: boolean; readonly maxConcurrentCalls: number },
  ): { close(): Promise<void> }
  peekMessages(count: number, options: Abortable): Promise<unknown>
  completeMessage(message: BusReceived): Promise<void>
  abandonMessage(message: BusReceived): Promise<void>
  deadLetterMessage(
    message: BusReceived,
    options: { readonly deadLetterReason: string; readonly deadLetterErrorDescription: string },
  ): Promise<void>
  renewMessageLock(message: BusReceived): Promise<unknown>
  close(): Promise<void>
}

export interface BusSessionReceiver extends BusReceiver {
  readonly sessionLockedUntilUtc: Date
  renewSessionLock(options: Abortable): Promise<unknown>
}

export interface BusReceiverOptions extends Abortable {
  readonly maxAutoLockRenewalDurationInMs: number
  readonly skipParsingBodyAsJson: boolean
  readonly skipConvertingDate: boolean
}

/** A `ServiceBusClient`. */
export interface BusClient {
  readonly fullyQualifiedNamespace?: string | undefined
  createSender(entity: string): BusSender
  createReceiver(queue: string, options: BusReceiverOptions): BusReceiver
  createReceiver(topic: string, subscription: string, options: BusReceiverOptions): BusReceiver
  acceptNextSession(queue: string, options: BusReceiverOptions): Promise<BusSessionReceiver>
  acceptNextSession(topic: string, subscription: string, options: BusReceiverOptions): Promise<BusSessionReceiver>
}

export interface BusCounts {
  readonly activeMessageCount: number
  readonly deadLetterMessageCount: number
}

/** A `ServiceBusAdministrationClient`. */
export interface BusAdmin {
  getQueueRuntimeProperties(queue: string, options: Abortable): Promise<BusCounts>
  getSubscriptionRuntimeProperties(topic: string, subscription: string, options: Abortable): Promise<BusCounts>
}

/** A `ServiceBusAdministrationClient`, as a relay uses it. A queue has no `subscriptionCount`. */
export interface BusTopicAdmin {
  getTopicRuntimeProperties(topic: string, options: Abortable): Promise<{ readonly subscriptionCount?: number }>
}

/** The client has no public way to show or change its retries. If this member is renamed, the answer is the safe one. */
export function neverRetries(client: BusClient): boolean {
  const { _clientOptions: options } = client as { _clientOptions?: { retryOptions?: { maxRetries?: unknown } } }
  return options?.retryOptions?.maxRetries === 0
}

/** A connection of rhea-promise. It emits `disconnected`, and the client then replaces it. */
export interface BusConnection extends EventEmitter {
  isOpen(): boolean
  /** Calls of `open` and `close` that have not ended. */
  readonly actionInitiated: number
  readonly _connection?: {
    readonly socket?: Partial<Pick<Socket, 'bytesRead' | 'writableLength' | 'destroyed' | 'destroy'>>
    create_session?(): EventEmitter & { open(): void; close(): void }
  }
}

/** Private too. If it is renamed, only the stalls of ./call-abort-timing.ts and ./dead-connection.ts return. */
export function connectionOf(client: BusClient): BusConnection | undefined {
  return (client as { _connectionContext?: { connection?: BusConnection } })._connectionContext?.connection
}
