/**
 * `node:util` without an `import`, which reads every getter of the module. Those load its lazy parts, for about 4 ms.
 *
 * @module
 */

import type * as NodeUtil from 'node:util'

export const util: typeof NodeUtil = /* @__PURE__ */ process.getBuiltinModule('node:util')
