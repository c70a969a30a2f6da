/**
 * The class that `prisma generate` would write, made from Prisma's real runtime and query compiler. The generator is not installed,
 * because its install script downloads a binary from outside npm.
 */
import { createRequire } from 'node:module'

const require = createRequire(import.meta.url)
const { getPrismaClient } = require('@prisma/client/runtime/client')
const COMPILER = '@prisma/client/runtime/query_compiler_fast_bg.postgresql'

/** @param models - For each model its scalar fields, as lines of a Prisma schema. */
export function prismaClientOf(models) {
  const entries = Object.entries(models)
  const blocks = entries.map(([name, lines]) => `model ${name} {\n${lines.join('\n')}\n}`)
  const described = entries.map(([name, lines]) => [name, { fields: lines.map(fieldOf), dbName: null }])
  return getPrismaClient({
    activeProvider: 'postgresql',
    previewFeatures: [],
    inlineSchema: ['datasource db {\nprovider = "postgresql"\n}', ...blocks].join('\n'),
    runtimeDataModel: { models: Object.fromEntries(described), enums: {}, types: {} },
    // An empty graph: Prisma then caches a plan for each set of values.
    parameterizationSchema: { strings: [], graph: 'AAAA' },
    compilerWasm: {
      importName: './query_compiler_fast_bg.js',
      getRuntime: async () => require(`${COMPILER}.js`),
      getQueryCompilerWasmModule: async () =>
        new WebAssembly.Module(Buffer.from(require(`${COMPILER}.wasm-base64.js`).wasm, 'base64')),
    },
  })
}

function fieldOf(line) {
  const [name, type] = line.split(' ')
  return { name, type, kind: 'scalar' }
}
