/** The built package of an earlier release, from the history of git. It is typed as today's, which can do more. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type { postgres } from '../../src/adapters/stores/postgres/index.ts'
import type { createOnce } from '../../src/index.ts'

const run = promisify(execFile)
const CACHE = resolve('.tmp/released')

/** Release 0.7.0. Only its programs are frozen, and only its processes may run beside today's. */
export const PREVIOUS = 'd743236'

/** Releases 0.2.0 to 0.6.0 only write data that today's code must open. */
export type Commit = '45c9c98' | '21815d9' | '8f26f7a' | 'ef7a131' | 'fb2a5c3' | typeof PREVIOUS

export interface Release {
  readonly createOnce: typeof createOnce
  readonly postgres: typeof postgres
}

/**
 * Loads a release into this process.
 *
 * @param more - Further entry points, such as `webhooks`, whose exports have the type `More`.
 */
export async function codeOf<More = unknown>(commit: Commit, more: readonly string[] = []): Promise<Release & More> {
  const project = await projectWith(commit)
  const names = ['effectively-once', ...['postgres', ...more].map((entryPoint) => `effectively-once/${entryPoint}`)]
  const entryPoints = await Promise.all(names.map((name) => import(addressIn(project, name))))
  return Object.assign({}, ...entryPoints)
}

/** A folder in which `effectively-once` is this release, and other packages are those of the repository. Later runs reuse it. */
export async function projectWith(commit: Commit): Promise<string> {
  const project = join(CACHE, commit)
  if (existsSync(project)) return project
  await mkdir(CACHE, { recursive: true })
  const sources = await mkdtemp(`${project}-`)
  try {
    await rename(await build(commit, sources), project)
  } catch (error) {
    // Another test file may have finished the same build first.
    if (!existsSync(project)) throw error
  } finally {
    await rm(sources, { recursive: true })
  }
  return project
}

/** The URL of the module that a project gets for a name such as `effectively-once/postgres`. */
export function addressIn(project: string, specifier: string): string {
  return pathToFileURL(createRequire(join(project, 'package.json')).resolve(specifier)).href
}

/** Runs the release's own build in the empty folder `cwd`, and returns a project that has the result installed. */
async function build(commit: Commit, cwd: string): Promise<string> {
  await run('git', ['archive', '--output', join(cwd, 'sources.tar'), commit, ':!test'])
  await run('tar', ['-xf', 'sources.tar'], { cwd })
  await symlink(resolve('node_modules'), join(cwd, 'node_modules'))
  await run('npm', ['run', '--no-update-notifier', 'build'], { cwd })

  const project = join(cwd, 'project')
  const installed = join(project, 'node_modules/effectively-once')
  await mkdir(installed, { recursive: true })
  for (const part of ['package.json', 'dist', 'sql']) await rename(join(cwd, part), join(installed, part))
  // Without a manifest of its own, the project would resolve the package's name to this repository.
  await writeFile(join(project, 'package.json'), '{ "type": "module" }\n')
  return project
}
