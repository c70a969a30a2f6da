/** Arguments of Node.js. A short process ends before optimised WebAssembly (PGlite, the parser of `fetch`) pays off. */
export const PLAIN_WASM: readonly string[] = ['--liftoff-only', '--no-wasm-dynamic-tiering']
