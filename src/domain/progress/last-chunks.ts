/**
 * Last chunks: when `once.chunk` last advanced a stream, by the reporter of its `once`. Monotonic instants.
 *
 * @module
 */

export const lastChunks: WeakMap<object, number> = /* @__PURE__ */ new WeakMap()
