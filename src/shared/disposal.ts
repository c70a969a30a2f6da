/** A class that does the work of a public object leaves its disposal to that object. */
export type WithoutDisposal<Part> = Omit<Part, keyof AsyncDisposable>

/** Spread it into an object with `stop`, so that `await using` stops it. It asks `this`, because wrappers replace `stop`. */
export const STOPS_AT_DISPOSAL: AsyncDisposable = {
  [Symbol.asyncDispose](this: { stop(): Promise<void> }): Promise<void> {
    return this.stop()
  },
}
