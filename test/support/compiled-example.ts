/** Node.js runs an example as it is, unless the example has the decorators of NestJS. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import { esbuildOf } from '../../tools/drill/file/compile.ts'

const hasDecorators = (file: string): boolean => file.endsWith('.ts') && file.includes('nestjs')

/** The arguments that `node` needs before `file`. */
export const loaderFor = (file: string): readonly string[] => (hasDecorators(file) ? ['--import', 'tsx'] : [])

/** Calls `use` with a path that plain `node` runs. Compiling saves the second of CPU that tsx costs in a process. */
export function withRunnable<T>(file: string, use: (program: string) => Promise<T>): Promise<T> {
  return hasDecorators(file) ? withCompiled(file, use) : use(resolve(file))
}

/**
 * Calls `use` with the path of one JavaScript module for `file` and its own imports. The esbuild of tsx compiles it, under
 * the nearest tsconfig.json. Packages stay outside, so Node.js resolves them as it does for a user.
 */
export async function withCompiled<T>(file: string, use: (program: string) => Promise<T>): Promise<T> {
  const source = resolve(file)
  if (!file.endsWith('.ts')) return use(source)
  const esbuild = await esbuildOf(source)
  if (esbuild === undefined) throw new Error('the examples need esbuild, which tsx brings')
  // The folder is inside the package, so that the module finds the packages.
  await mkdir('.tmp', { recursive: true })
  const folder = await mkdtemp(resolve('.tmp/example-'))
  const outfile = join(folder, `${basename(file, '.ts')}.mjs`)
  try {
    await esbuild.build({
      entryPoints: [source],
      outfile,
      bundle: true,
      packages: 'external',
      treeShaking: false,
      keepNames: true,
      platform: 'node',
      format: 'esm',
      target: 'node26',
      logLevel: 'silent',
    })
    return await use(outfile)
  } finally {
    await rm(folder, { recursive: true })
  }
}
