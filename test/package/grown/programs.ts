/** Compiled by `npm run check -- grown`, never run. */
import type * as Core from 'effectively-once'
import { createOnce } from 'effectively-once'
import { processor } from 'effectively-once/bullmq'
import { type FullHandlerContext, onceOf } from 'effectively-once/nestjs'
import { idempotency, webhook } from 'effectively-once/node'
import type { WebhookHandler } from 'effectively-once/webhooks'

type Tx = { readonly query: () => void }
declare const given: never
const once = createOnce(given as Core.OnceOptions<Tx>)

export const newMembersNeedNoAnnotation = [
  once.newOnce,
  once.admin.newAdmin,
  once.transaction(given, (context) => context.newWork),
  once.run(given, (op) => op.transaction('a', (context) => op.newOp + context.newWork)),
  once.define('a', { handler: (op) => op.newOp, earlier: { 1: (op) => op.newOp } }).newKind,
  once.chunk(given, (context) => context.newWork),
  once.consumer({ name: 'a', source: given, handlers: { paid: (context) => context.newMessage } }),
  once.inbox({ name: 'a', handleBatch: (context) => context.newBatch }),
  once.listen({ mail: { handle: (context) => context.newMessage } }),
  onceOf(once, {}).op.newOp,
  onceOf(once, {}).tx satisfies Tx,
  idempotency(once, given, (_request, _response, context) => context.newRoute + context.newWork),
  webhook(once, given, { paid: (_event, context) => context.newWork }),
  processor(once, { scope: 'a', key: given, mode: 'run' }, (op) => op.newOp),
]

export const namedHandler = once.define('a', { handler: (op: Core.LiveOp<Tx>) => op.onRejected(op.id, () => op.newOp) })

declare const kindOptions: Core.KindOptions<Tx, null, void>
declare const consumerOptions: Core.ConsumerOptions<Tx>
declare const listener: Core.Listener<Tx>

export const releasedTypesTakeTheRealThing = [
  once satisfies Core.Once<Tx>,
  once.define('a', { handler: (op: Required<Core.Op<Tx>>) => op.id }) satisfies Core.FullKind<Tx, null, string>,
  once.define('a', kindOptions),
  once.consumer(consumerOptions),
  once.listen({ mail: listener }),
  webhook(once, given, given as WebhookHandler<Tx, unknown>),
  onceOf(once, {}) satisfies FullHandlerContext<Tx>,
]

declare function log(fields: Record<string, unknown>): undefined

export const contextsArePlainObjects = [
  once.run(given, log),
  once.transaction(given, log),
  once.chunk(given, log),
  once.listen({ mail: { handle: log } }),
  webhook(once, given, (_event, context) => log(context)),
]

type Released<Type> = Omit<Type, `new${string}`>
declare const oldOnce: Released<Core.Once<Tx>>
declare const oldOp: Released<Required<Core.Op<Tx>>>
declare const oldWork: Released<Core.LiveWorkContext<Tx>>
declare const oldMessage: Released<Core.LiveMessageContext<Tx>>
declare const oldKind: Released<Core.LiveKind<Tx, null, void>>

export const double: Core.Once<Tx> = {
  ...oldOnce,
  admin: given as Released<Core.LiveAdmin>,
  transaction: (_, work) => work(oldWork) as never,
  run: (_, handler) => handler({ ...oldOp, transaction: (_name, work) => work(oldWork) as never }) as never,
  define: (_, { handler }) => handler(oldOp, given) as never,
  consumer: ({ handle }) => handle?.(oldMessage) as never,
}

export const doublesAreAccepted = [
  idempotency(double, given, () => {}),
  once.worker({ kinds: [oldKind satisfies Core.FullKind<Tx, null, void>] }),
]
