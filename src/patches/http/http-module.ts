/**
 * `node:http` without an `import`, which reads every getter of the module. Some of those load undici, and that doubles
 * the time to import a route.
 *
 * @module
 */

import type * as NodeHttp from 'node:http'

export const http: typeof NodeHttp = /* @__PURE__ */ process.getBuiltinModule('node:http')
