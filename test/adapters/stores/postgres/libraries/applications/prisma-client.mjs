/**
 * The class that `prisma generate` would write, made from Prisma's real runtime and query compiler. The generator is not installed,
 * because its install script downloads a binary from outside npm.
 */
import { createRequire } from 'node:module'

const require = createRequire(import.meta.url)
export const isPrisma6 = require('@prisma/client/package.json').version.startsWith('6.')
const COMPILER = `@prisma/client/runtime/query_compiler${isPrisma6 ? '' : '_fast'}_bg.postgresql`

/**
 * @param models - For each model its scalar fields, as lines of a Prisma schema.
 * @param engineType - The setting of the generator. Only Prisma 6 has `library`, and its engine is not installed.
 */
export function prismaClientOf(models, engineType = 'client') {
  const { getPrismaClient } = require(`@prisma/client/runtime/${engineType}`)
  const entries = Object.entries(models)
  const blocks = entries.map(([name, lines]) => `model ${name} {\n${lines.join('\n')}\n}`)
  const described = entries.map(([name, lines]) => [name, { fields: lines.map(fieldOf), dbName: null }])
  const url = isPrisma6 ? 'url = env("DATABASE_URL")\n' : ''
  return getPrismaClient({
    ...(isPrisma6 && settingsOfPrisma6(engineType)),
    activeProvider: 'postgresql',
    previewFeatures: [],
    inlineSchema: [`datasource db {\nprovider = "postgresql"\n${url}}`, ...blocks].join('\n'),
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

function settingsOfPrisma6(engineType) {
  return {
    generator: { config: { engineType }, binaryTargets: [], previewFeatures: [] },
    dirname: import.meta.dirname,
    relativePath: '',
    datasourceNames: ['db'],
    inlineDatasources: { db: { url: { fromEnvVar: 'DATABASE_URL', value: null } } },
  }
}

function fieldOf(line) {
  const [name, type] = line.split(' ')
  return { name, type, kind: 'scalar' }
}
