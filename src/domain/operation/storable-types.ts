/**
 * Storable types: which results the compiler accepts from a work.
 *
 * Results are stored as JSON, and a value that JSON would change makes the call fail (./outcome.ts). These types refuse
 * such a value, for example a `Date`, where the work is written. A member that can also be null or missing is accepted:
 * only the value that it has when the work runs decides.
 *
 * @module
 */

import type { RejectedIn } from './rejected.ts'

/** `W` or a promise of it. For a result that can never be stored: a sentence that says why, which no value fits. */
export type Storable<W> = [Fits<Awaited<W>>] extends [never] ? NotStorable<Awaited<W>> : W | Promise<W>

/** The same for a step, which cannot end the operation with `rejected()`. */
export type StepResult<W> = [FitsStep<Awaited<W>>] extends [never] ? NotStepResult<Awaited<W>> : W | Promise<W>

type FitsStep<T> = [Unfit<T> | RejectedIn<T>] extends [never] ? true : never

type NotStepResult<T> = [RejectedIn<T>] extends [never]
  ? NotStorable<T>
  : 'Return a plain value from a step, and rejected() from the handler'

/** The same for a value that is not returned by a function. */
export type StorableValue<T> = [Fits<T>] extends [never] ? NotStorable<T> : T

/** The result of one job of `handleBatch`, which cannot reject it either. */
export type BatchResult<T> = [FitsStep<T>] extends [never] ? NotBatchResult<T> : T

type NotBatchResult<T> = [RejectedIn<T>] extends [never]
  ? NotStorable<T>
  : 'The jobs of a batch share a transaction, so return a plain value in place of rejected()'

/** `never` is the failing case because only then the compiler accepts a generic function that passes its own `T` on. */
type Fits<T> = [Unfit<T>] extends [never] ? true : never

type NotStorable<T> = `The result is stored as JSON, which cannot keep ${Unfit<T>}`

/** Names each value in `T` that cannot be stored; `never` if there is none. Looks `Depth` levels deep. */
type Unfit<T, Depth extends number = 5> =
  IsAny<T> extends true
    ? never
    : T extends string | number | boolean | null | undefined
      ? never
      : T extends Date
        ? 'a Date (return date.toISOString())'
        : T extends bigint
          ? 'a bigint (return String(value))'
          : T extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
            ? 'a Map or Set (return [...value])'
            : T extends ArrayBufferView
              ? "bytes (return buffer.toString('base64'))"
              : Depth extends 0
                ? never
                : T extends readonly (infer Item)[]
                  ? Unfit<Item, Below[Depth]>
                  : T extends (...args: never) => unknown
                    ? never
                    : UnfitMember<T, Below[Depth]>

type UnfitMember<T, Depth extends number> = {
  [Name in keyof T & string]-?: IsOptional<T, Name> extends true
    ? never
    : Unfit<T[Name], Depth> extends infer Part extends string
      ? `${Part} in "${Name}"`
      : never
}[keyof T & string]

type IsAny<T> = 0 extends 1 & T ? true : false
type IsOptional<T, Name extends keyof T> =
  {} extends Pick<T, Name> ? true : [Extract<T[Name], null | undefined>] extends [never] ? false : true
type Below = readonly [0, 0, 1, 2, 3, 4]
