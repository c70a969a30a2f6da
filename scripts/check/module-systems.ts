/**
 * Module systems check: one application (module-systems/application.js) works wherever Node.js, a test runner or a bundler
 * loads it, as ES module and as CommonJS. Needs a build; starts a private PostgreSQL.
 *
 * The package is installed in module-systems/.tmp as it would be published. Jest, webpack, rollup and NestJS 10 are found
 * one folder above, and everything else in the node_modules of this repository. NestJS has an
 * application of its own (module-systems/nestjs.spec.ts).
 *
 * `--others` runs those four instead, and `--git` installs the last commit from its git URL. Release tests pass these.
 */
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { API, ModuleKind, ScriptTarget } from 'typescript/sync'
import { startPostgres } from '../../tools/services/postgres.ts'
import { installOnDemand, ON_DEMAND } from '../on-demand/install.ts'

const execute = promisify(execFile)
/** Only what hangs meets it: in CI the checks get the CPU that the tests leave. */
const TIMEOUT_MS = 1_800_000
const WORKS = 'the application works'
const folder = resolve(ON_DEMAND.modules, '.tmp')
const bin = (name: string): string => resolve('node_modules/.bin', name)
const fetched = (name: string): string => resolve(ON_DEMAND.modules, 'node_modules/.bin', name)

interface Tool {
  readonly name: string
  /** Run one after the other; the last one runs the application. */
  readonly commands: readonly (readonly [program: string, ...args: string[]])[]
}

const node = process.execPath
const bundled = ['--bundle', '--platform=node', '--external:pg', '--log-level=warning']
const TOOLS: readonly Tool[] = [
  { name: 'import', commands: [[node, 'main.js']] },
  { name: 'require', commands: [[node, 'main.cjs']] },
  { name: 'import and require', commands: [[node, 'both.js']] },
  { name: 'two copies by import and require', commands: [[node, '--no-experimental-require-module', 'both.js']] },
  { name: 'no type: module', commands: [[node, 'plain/main.js']] },
  { name: 'tsx without type: module', commands: [[bin('tsx'), 'plain/main.ts']] },
  { name: 'tsx', commands: [[bin('tsx'), 'main.js']] },
  { name: 'tsx, import and require', commands: [[bin('tsx'), 'both.js']] },
  { name: 'node:test', commands: [[node, '--test', 'node.js']] },
  { name: 'vitest', commands: [[bin('vitest'), 'run', '--config', 'vitest.js', 'runner.test.js']] },
  {
    name: 'esbuild to ES modules',
    commands: [
      [bin('esbuild'), 'main.js', ...bundled, '--format=esm', '--outfile=esbuild/main.mjs'],
      [node, 'esbuild/main.mjs'],
    ],
  },
  {
    name: 'esbuild to CommonJS',
    commands: [
      [bin('esbuild'), 'main.cjs', ...bundled, '--format=cjs', '--outfile=esbuild/main.cjs'],
      [node, 'esbuild/main.cjs'],
    ],
  },
  {
    name: 'rolldown',
    commands: [
      [bin('rolldown'), 'main.js', '--platform=node', '--external=pg', '--dir=rolldown'],
      [node, 'rolldown/main.js'],
    ],
  },
]
const BABEL = { plugins: ['@babel/plugin-transform-modules-commonjs'] }
/** CommonJS with decorator metadata, as in a NestJS 10 project. */
const NEST_TSCONFIG = {
  module: 'commonjs',
  target: 'es2021',
  strict: true,
  skipLibCheck: true,
  types: ['node'],
  experimentalDecorators: true,
  emitDecoratorMetadata: true,
}
const TS_JEST = { tsconfig: 'jest/tsconfig.typed.json' }
const jest = (file: string, transform: object): readonly [string, ...string[]] => {
  const config = JSON.stringify({ testTimeout: TIMEOUT_MS, transform })
  return [fetched('jest'), '--config', config, file]
}
const FETCHED_TOOLS: readonly Tool[] = [
  { name: 'jest', commands: [jest('runner.test.cjs', {})] },
  { name: 'jest with babel', commands: [jest('jest/babel.test.js', { '\\.js$': ['babel-jest', BABEL] })] },
  { name: 'ts-jest', commands: [jest('jest/typed.test.ts', { '\\.[jt]s$': ['ts-jest', TS_JEST] })] },
  {
    name: 'rollup',
    commands: [
      [fetched('rollup'), 'main.js', '--plugin=node-resolve', '--external=pg', '--dir=rollup'],
      [node, 'rollup/main.js'],
    ],
  },
  {
    name: 'NestJS 10 in ts-jest',
    commands: [jest('jest/nestjs.spec.ts', { '\\.ts$': ['ts-jest', { tsconfig: 'jest/tsconfig.json' }] })],
  },
  {
    name: 'webpack',
    commands: [
      [node, 'webpack.cjs'],
      [node, 'webpack/main.cjs'],
    ],
  },
]
/** npm installs all development dependencies to build the package, which takes minutes. */
const FROM_GIT: Tool = {
  name: 'a git URL',
  commands: [
    ['npm', 'install', '--prefix=git', '--prefer-offline', '--no-audit', '--no-fund', `git+${pathToFileURL('.').href}`],
    [node, 'git/node_modules/.bin/effectively-once', 'migrate'],
    [node, 'git/main.js'],
  ],
}

/** The application as ES module, as CommonJS, and with both kinds of import; and a file to start each of them. */
function writeApplications(): void {
  const source = readFileSync('scripts/check/module-systems/application.js', 'utf8')
  const write = (name: string, text: string): void => writeFileSync(join(folder, name), text)
  // Otherwise the tools would follow the `paths` of the folder above.
  write('tsconfig.json', '{}')
  write('application.js', source)
  using compiler = new API()
  const commonJs = { module: ModuleKind.CommonJS, target: ScriptTarget.ES2022 }
  const { outputText } = compiler.transpileModule(source, { compilerOptions: commonJs })
  write('application.cjs', outputText)
  write('application-both.js', withRequired(source))

  write('main.js', `import { application } from './application.js'\nawait application()\n`)
  write('both.js', `import { application } from './application-both.js'\nawait application()\n`)
  write('main.cjs', `require('./application.cjs').application()\n`)
  write(
    'node.js',
    `import test from 'node:test'\nimport { application } from './application.js'\ntest('it', application)\n`,
  )
  write('vitest.js', `export default { test: { globals: true, testTimeout: ${TIMEOUT_MS} } }\n`)
  write('runner.test.js', `import { application } from './application.js'\ntest('it', () => application())\n`)
  write('runner.test.cjs', `const { application } = require('./application.cjs')\ntest('it', () => application())\n`)
  // Babel makes CommonJS of these, as in a project without `"type": "module"`.
  mkdirSync(join(folder, 'jest'), { recursive: true })
  write('jest/package.json', '{}')
  write('jest/tsconfig.json', JSON.stringify({ compilerOptions: NEST_TSCONFIG }))
  write('jest/nestjs.spec.ts', readFileSync('scripts/check/module-systems/nestjs.spec.ts', 'utf8'))
  write('jest/application.js', source)
  write('jest/babel.test.js', `import { application } from './application.js'\ntest('it', () => application())\n`)
  const compilerOptions = {
    module: 'commonjs',
    target: 'es2022',
    allowJs: true,
    esModuleInterop: true,
    types: ['node'],
  }
  write(TS_JEST.tsconfig, JSON.stringify({ compilerOptions, files: ['typed.test.ts'] }))
  write(
    'jest/typed.test.ts',
    `import { guardedPool } from 'effectively-once/postgres'
import { application } from './application.js'
declare const test: (name: string, run: () => unknown) => void
test(guardedPool.name, () => application())
`,
  )
  for (const project of ['plain', 'git']) {
    mkdirSync(join(folder, project))
    write(`${project}/package.json`, '{ "private": true }')
    write(`${project}/main.js`, `${outputText}\napplication()\n`)
  }
  write('plain/main.ts', `${source}\napplication()\n`)
  write(
    'webpack.cjs',
    `const output = { path: __dirname + '/webpack', filename: 'main.cjs' }
const options = { mode: 'development', target: 'node', entry: './main.cjs', externals: { pg: 'commonjs pg' }, output }
require('webpack')(options, (error, stats) => {
  if (error || stats.hasErrors()) throw error ?? new Error(stats.toString())
})
`,
  )
}

/** Takes these functions by `require`, while `createOnce` and `postgres` stay imported. */
function withRequired(source: string): string {
  const entryPoints = { idempotency: '/node', guardedPool: '/postgres', currentOutbox: '' }
  let text = `import { createRequire } from 'node:module'\n${source}`
  for (const [name, entryPoint] of Object.entries(entryPoints)) {
    if (!text.includes(`${name}(`)) throw new Error(`the application does not call ${name}`)
    text = text.replace(`${name}(`, `createRequire(import.meta.url)('effectively-once${entryPoint}').${name}(`)
  }
  return text
}

/** Installs the package as it would be published. */
async function install(): Promise<void> {
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }')
  const { stdout } = await execute('npm', ['pack', '--ignore-scripts', '--silent', '--pack-destination', folder])
  const place = join(folder, 'node_modules/effectively-once')
  mkdirSync(place, { recursive: true })
  await execute('tar', ['-xzf', join(folder, stdout.trim()), '--strip-components=1', '-C', place])
}

/** @returns The failure, or undefined if the application works. */
async function complaintOf({ commands }: Tool, env: NodeJS.ProcessEnv): Promise<string | undefined> {
  let output = ''
  try {
    for (const [program, ...args] of commands) {
      const { stdout, stderr } = await execute(program, args, { cwd: folder, env, timeout: TIMEOUT_MS })
      output = stdout + stderr
    }
  } catch (error) {
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string }
    return `${error instanceof Error ? error.message : String(error)}\n${stdout}${stderr}`
  }
  return output.includes(WORKS) ? undefined : `the application did not run:\n${output}`
}

async function chosenTools(): Promise<readonly Tool[]> {
  if (process.argv.includes('--git')) return [FROM_GIT]
  if (!process.argv.includes('--others')) return TOOLS
  await installOnDemand(ON_DEMAND.modules)
  return FETCHED_TOOLS
}

const tools = await chosenTools()
await install()
writeApplications()
const server = await startPostgres({ forgetful: true })
try {
  for (const [index, tool] of tools.entries()) {
    const env = { ...process.env, DATABASE_URL: server.url, SCHEMA: `tool_${index}` }
    const complaint = await complaintOf(tool, env)
    console.log(`${tool.name}: ${complaint === undefined ? 'works' : 'fails'}`)
    if (complaint === undefined) continue
    console.error(`${tool.name}: ${complaint}`)
    process.exitCode = 1
  }
} finally {
  await server.stop()
}
if (process.exitCode === undefined) console.log(`the package works with ${tools.map(({ name }) => name).join(', ')}`)
