/**
 * Package check, on the tarball that would be published: its contents, publint, and an installation into an empty
 * folder where every entry point is imported and type-checked and the command runs. Needs a build; needs no network.
 *
 * A release test gives `--all`, which adds attw and tries each compiler in each resolution.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { entryPoints, manifest } from '../build/entry-points.ts'
import { isForContributors, linksOf } from '../docs/markdown.ts'
import { installOnDemand, ON_DEMAND } from '../on-demand/install.ts'

/** It only catches an accident, such as a packed folder of tests. */
const TARBALL_BYTES_MAX = 4_000_000
const bin = (name: string): string => resolve('node_modules/.bin', name)

/** Runs a program and returns its output. If it fails, the output is part of the error. */
function run(program: string, args: readonly string[], cwd = '.'): string {
  try {
    return execFileSync(program, args, { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
  } catch (error) {
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string }
    throw new Error(`${program} ${args.join(' ')} failed:\n${stdout}${stderr}`, { cause: error })
  }
}

/** Packs a folder and returns the tarball's path. Scripts do not run: the build is already there. */
function pack(source: string, folder: string): string {
  const listed = JSON.parse(run('npm', ['pack', source, '--json', '--ignore-scripts', '--pack-destination', folder])) as
    | { filename: string }[]
    | Record<string, { filename: string }>
  const packed = Object.values(listed)[0]
  if (packed === undefined) throw new Error(`npm pack ${source} made no tarball`)
  return join(folder, packed.filename)
}

function checkContents(tarball: string): void {
  const files = run('tar', ['-tzf', tarball]).trim().split('\n')
  const size = readFileSync(tarball).length
  if (size > TARBALL_BYTES_MAX) throw new Error(`the tarball has ${size} bytes, limit ${TARBALL_BYTES_MAX}`)
  const foreign = files.filter(
    (path) => !/^package\/(dist|sql|docs)\/|^package\/[^/]+\.(md|json)$|^package\/LICENSE$/.test(path),
  )
  if (foreign.length > 0) throw new Error(`not meant for users: ${foreign.join(', ')}`)
  const migrations = readdirSync('sql', { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.sql'))
  for (const path of [
    'README.md',
    'LICENSE',
    'CHANGELOG.md',
    'SECURITY.md',
    // Errors name their page here.
    'docs/errors.md',
    ...migrations.map((file) => `sql/${file}`),
  ]) {
    if (!files.includes(`package/${path}`)) throw new Error(`${path} is not in the tarball`)
  }
  const dead = deadLinks(files.map((path) => path.replace('package/', '')))
  if (dead.length > 0) throw new Error(`links of the packed documents lead nowhere:\n${dead.join('\n')}`)
  console.log(`${files.length} files, ${Math.round(size / 1024)} kB packed`)
}

/**
 * Links in the packed documents to files that are not packed, and to pages under this package's name outside the
 * repository in package.json, which we do not control.
 */
function deadLinks(files: readonly string[]): readonly string[] {
  const { name, repository } = manifest()
  const packed = new Set(files.flatMap((file) => [file, dirname(file)]))
  const isDead = (from: string, target: string): boolean => {
    if (/^[a-z]+:/i.test(target)) return target.includes(name) && !(repository && target.startsWith(repository.url))
    const [path = ''] = target.split('#')
    return path !== '' && !packed.has(join(dirname(from), decodeURIComponent(path)).replace(/\/$/, ''))
  }
  return files
    .filter((file) => file.endsWith('.md'))
    .flatMap((file) =>
      linksOf(readFileSync(file, 'utf8'))
        .filter(({ target }) => isDead(file, target) && !isForContributors(file, target))
        .map(({ target, line }) => `${file}:${line}: ${target}`),
    )
}

/** It runs only in CI and with `--all`, so that the check needs no network elsewhere. */
const OLDEST_COMPILER = resolve(ON_DEMAND.modules, 'node_modules/typescript/bin/tsc')
const isAll = process.argv.includes('--all')
const usesOldest = isAll || process.env['CI'] === 'true'

/** With `declaration`, the compiler must be able to name these types through an entry point. */
const INFERRED = `
import { createOnce, type OnceOptions } from 'effectively-once'
export const once = createOnce({} as OnceOptions<string>)
export const { admin, consumer, inbox, listen } = once
export const kind = once.define('pay', { handler: (op) => op.id })
`

/** Types of every entry point under strict settings without skipLibCheck, in each resolution, from ES modules and CommonJS. */
function checkTypes(consumer: string): void {
  const imports = entryPoints().map(({ specifier }, index) => `import * as entryPoint${index} from '${specifier}'`)
  const names = entryPoints().map((_, index) => `entryPoint${index}`)
  const source = `${imports.join('\n')}\nexport const all: unknown = [${names.join(', ')}]\n${INFERRED}`
  for (const file of ['consumer.ts', 'consumer.cts']) writeFileSync(join(consumer, file), source)
  for (const [module, moduleResolution, ...files] of [
    ['nodenext', 'nodenext', 'consumer.ts', 'consumer.cts'],
    ['node16', 'node16', 'consumer.ts', 'consumer.cts'],
    ['esnext', 'bundler', 'consumer.ts'],
    ['commonjs', 'node10', 'consumer.cts'],
  ]) {
    const compilerOptions = {
      module,
      moduleResolution,
      target: 'es2022',
      strict: true,
      exactOptionalPropertyTypes: true,
      skipLibCheck: false,
      // The compiler's own declarations would take a quarter of the time.
      skipDefaultLibCheck: true,
      declaration: true,
      noEmit: true,
      types: ['node'],
      typeRoots: [resolve('node_modules/@types')],
    }
    writeFileSync(join(consumer, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }))
    // TypeScript 7 has no node10.
    const isNode10 = moduleResolution === 'node10'
    if (!isNode10) run(resolve('node_modules/typescript/bin/tsc'), ['-p', consumer])
    if (isAll || (usesOldest && (isNode10 || moduleResolution === 'nodenext'))) run(OLDEST_COMPILER, ['-p', consumer])
  }
  const oldest = usesOldest
    ? `and with TypeScript ${run(OLDEST_COMPILER, ['--version']).replace('Version', '').trim()} also for node10`
    : 'node10 and the oldest TypeScript are left to CI'
  console.log(`the types of every entry point compile for nodenext, node16 and bundlers; ${oldest}`)
}

/** The page needs no database, so the pool never connects. */
const SERVES_PAGE = `
import { createOnce } from 'effectively-once'
import { operatorConsole } from 'effectively-once/console'
import { postgres } from 'effectively-once/postgres'
const once = createOnce({ store: postgres({ connect() {}, query() {} }) })
const { fetch } = operatorConsole(once, { authorize: () => ({ name: 'check', role: 'viewer' }) })
const script = await (await fetch(new Request('http://127.0.0.1:1/?file=console.js'))).text()
if (!script.includes('contains preact')) throw new Error(script)`

if (usesOldest) await installOnDemand(ON_DEMAND.modules)
const folder = mkdtempSync(join(tmpdir(), 'effectively-once-package-'))
try {
  const tarball = pack('.', folder)
  checkContents(tarball)
  run(bin('publint'), ['run', tarball, '--strict'])
  console.log('publint has no complaint')
  if (isAll) {
    // TypeScript cannot resolve YAML.
    run(bin('attw'), [tarball, '--format', 'ascii', '--exclude-entrypoints', './docs/openapi.yaml'])
    console.log('attw has no complaint')
  }

  const consumer = join(folder, 'consumer')
  mkdirSync(consumer)
  writeFileSync(join(consumer, 'package.json'), JSON.stringify({ name: 'consumer', private: true, type: 'module' }))
  const dependencies = Object.keys(
    (JSON.parse(readFileSync('package.json', 'utf8')) as { dependencies?: Record<string, string> }).dependencies ?? {},
  ).map((name) => pack(`./node_modules/${name}`, folder))
  // Applications that use the NestJS entry point already have these.
  dependencies.push(...['rxjs', 'tslib'].map((name) => pack(`./node_modules/${name}`, folder)))
  run('npm', ['install', '--offline', '--no-audit', '--no-fund', tarball, ...dependencies], consumer)
  const [command = ''] = Object.keys(manifest().bin)
  const help = run('npx', ['--no-install', command, '--help'], consumer)
  if (!help.includes('migrate')) throw new Error(`${command} --help does not list its commands:\n${help}`)
  checkTypes(consumer)

  // Only the command may need a dependency: every entry point is imported where there is no other package at all.
  const modules = join(consumer, 'node_modules')
  renameSync(join(modules, 'effectively-once'), join(folder, 'alone'))
  rmSync(modules, { recursive: true })
  mkdirSync(modules)
  renameSync(join(folder, 'alone'), join(modules, 'effectively-once'))
  const alone = entryPoints().filter(({ name }) => name !== './nestjs')
  const imports = alone.map(({ specifier }) => `await import('${specifier}')`).join('\n')
  run(process.execPath, ['--input-type=module', '-e', imports], consumer)
  run(process.execPath, ['--input-type=module', '-e', SERVES_PAGE], consumer)
  console.log(
    `installed alone: ${alone.length} entry points import, the console serves its page, ${command} --help answers`,
  )
} catch (error) {
  console.error(error instanceof Error ? error.message : error)
  process.exitCode = 1
} finally {
  rmSync(folder, { recursive: true, force: true })
}
