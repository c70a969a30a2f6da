/**
 * The built package. Tests that start many processes start this one: it loads faster than its sources.
 * It must be as new as the sources.
 */
import { existsSync, readdirSync, statSync } from 'node:fs'
import { mkdir, symlink } from 'node:fs/promises'
import { join, resolve } from 'node:path'

const main = resolve('dist/cli/main.js')

/** Path of the command's module. @throws {Error} when the package is not built, or was changed since. */
export function command(): string {
  if (!existsSync(main)) throw new Error('the package is not built: npm run build')
  const builtAt = statSync(main).mtimeMs
  const changed = ['src', 'tools', 'sql'].flatMap(filesIn).find((file) => statSync(file).mtimeMs > builtAt)
  if (changed !== undefined) throw new Error(`${changed} is newer than the built package: npm run build`)
  return main
}

/** Makes this package or others of this repository resolvable from a folder. */
export async function install(folder: string, ...names: readonly string[]): Promise<void> {
  await mkdir(join(folder, 'node_modules'), { recursive: true })
  for (const name of names) {
    await mkdir(join(folder, 'node_modules', name, '..'), { recursive: true })
    const target = name === 'effectively-once' ? resolve('.') : resolve('node_modules', name)
    await symlink(target, join(folder, 'node_modules', name))
  }
}

function filesIn(folder: string): readonly string[] {
  return readdirSync(folder, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
}
