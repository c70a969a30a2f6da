/**
 * Work: calls a consumer's handler with its context.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import type { Outbox } from '../../outbox/buffer.ts'
import type { WorkContext } from '../../transaction/context.ts'
import { handlerKey } from '../../transaction/downstream-key.ts'
import type { Envelope } from '../message/envelope.ts'
import { isStandIn } from '../message/is-stand-in.ts'
import type { BatchContext, HandlerContext, HandlerOf } from '../options.ts'
import { unprocessable } from '../unprocessable.ts'
import type { IfNewer, Work } from './attempt.ts'

/**
 * The work for a type without a handler, by `otherTypes`. It passes the gate like any other, so the message keeps its place
 * in its key, and a repeat of an ignored message is not applied out of order by a later deployment.
 */
export const OTHER_TYPES = {
  wait: undefined,
  ignore: (): void => {},
  quarantine: (): never => {
    throw inOwnWords(unprocessable('no handler takes its type'))
  },
} as const

/** A handler for single messages as the work of an attempt. */
export function workOf<Tx>(handler: HandlerOf<HandlerContext<Tx>>): Work<Tx> {
  return readingBodies((context, ifNewer, [envelope]) =>
    envelope === undefined ? undefined : handler(new MessageContext(context, ifNewer, envelope)),
  )
}

/** A handler for batches as the work of an attempt. */
export function batchWorkOf<Tx>(handler: HandlerOf<BatchContext<Tx>>): Work<Tx> {
  return readingBodies((context, ifNewer, fresh) => handler(new MessagesContext(context, ifNewer, fresh)))
}

function readingBodies<Tx>(work: Work<Tx>): Work<Tx> {
  return Object.assign(work, { readsBodies: true })
}

/** Classes with `signal` on the prototype, for the reason given in ../../transaction/context.ts. */
class ConsumerContext<Tx> implements Omit<WorkContext<Tx>, 'downstreamKey'> {
  readonly tx: Tx
  readonly outbox: Outbox
  readonly now: () => Promise<Date>
  readonly ifNewer: IfNewer
  readonly #context: Required<WorkContext<Tx>>

  constructor(context: Required<WorkContext<Tx>>, ifNewer: IfNewer) {
    this.tx = context.tx
    this.outbox = context.outbox
    this.now = context.now
    this.ifNewer = ifNewer
    this.#context = context
  }

  get signal(): AbortSignal {
    return this.#context.signal
  }
}

class MessageContext<Tx> extends ConsumerContext<Tx> implements HandlerContext<Tx> {
  readonly message: HandlerContext<Tx>['message']
  readonly #mark: Envelope['mark']

  constructor(context: Required<WorkContext<Tx>>, ifNewer: IfNewer, { message, mark }: Envelope) {
    super(context, ifNewer)
    this.message = message
    this.#mark = mark
  }

  get downstreamKey(): Required<HandlerContext<Tx>>['downstreamKey'] {
    return (name) => keyOf(this.#mark, name)
  }
}

class MessagesContext<Tx> extends ConsumerContext<Tx> implements BatchContext<Tx> {
  readonly messages: BatchContext<Tx>['messages']
  readonly #envelopes: readonly Envelope[]

  constructor(context: Required<WorkContext<Tx>>, ifNewer: IfNewer, envelopes: readonly Envelope[]) {
    super(context, ifNewer)
    this.messages = envelopes.map((envelope) => envelope.message)
    this.#envelopes = envelopes
  }

  get downstreamKey(): Required<BatchContext<Tx>>['downstreamKey'] {
    return (name, message) => {
      const envelope = this.#envelopes.find((one) => one.message === message)
      if (envelope !== undefined) return keyOf(envelope.mark, name)
      throw inOwnWords(new TypeError('downstreamKey of a batch takes a name and one of its messages'))
    }
  }
}

function keyOf(mark: Envelope['mark'], name: string): string {
  if (isStandIn(mark)) throw inOwnWords(new TypeError('downstreamKey needs a message with an id; see `identify`'))
  return handlerKey(mark.id, name)
}
