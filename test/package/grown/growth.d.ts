/** A later release: each Live type has one more member. */
import type {} from 'effectively-once'

declare module '../../../dist/types/src/once/live-interface.js' {
  interface LiveOnce<Tx> {
    readonly newOnce: 1
  }
}

declare module '../../../dist/types/src/admin/admin-type.js' {
  interface LiveAdmin {
    readonly newAdmin: 1
  }
}

declare module '../../../dist/types/src/domain/job/step/op.js' {
  interface OpMembers<Tx> {
    readonly newOp: 1
  }
}

declare module '../../../dist/types/src/domain/job/kind.js' {
  interface LiveKind<Tx, Payload, Result> {
    readonly newKind: 1
  }
}

declare module '../../../dist/types/src/domain/transaction/context.js' {
  interface WorkMembers<Tx> {
    readonly newWork: 1
  }
}

declare module '../../../dist/types/src/domain/inbox/options.js' {
  interface LiveMessageContext<Tx> {
    readonly newMessage: 1
  }
  interface LiveBatchContext<Tx> {
    readonly newBatch: 1
  }
}

declare module '../../../dist/types/src/http/exchange.js' {
  interface LiveRouteContext<Tx> {
    readonly newRoute: 1
  }
}
