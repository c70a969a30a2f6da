/**
 * The types of the option `undo` of an effect. ../job/step/refund-job.ts starts its kind.
 *
 * @module
 */

import type { EffectOptions } from './options.ts'

/** A kind from `once.defineRefund`. */
export interface RefundKind {
  readonly name: string
  readonly isRefund: true
}

/** `undo` is no member of `EffectOptions`, because it makes demands on the other options. */
export interface AllEffectOptions<Request, Result> extends EffectOptions<Request, Result> {
  /**
   * If the operation is rejected after this call, starts this refund kind for the `id` of the stored result. Default none.
   *
   * @remarks
   * The compiler allows it only if the stored result has an `id`. The type `EffectOptions` hides what `keep` returns, so write `satisfies
   * EffectOptions<…>` after options that you spread. If the id is missing anyway, the operation is parked when it compensates.
   */
  readonly undo?: RefundKind | undefined
}

interface WithId {
  readonly id: string | number
}

/** Allows `undo` only if the stored result has an id: the result of `keep`, or without it the result of `call`. */
export type EffectUndo<Result> =
  | { readonly undo?: undefined }
  | { readonly undo: RefundKind; readonly keep: (result: Result) => WithId | PromiseLike<WithId> }
  | { readonly undo: Result extends WithId ? RefundKind : never; readonly keep?: undefined }
