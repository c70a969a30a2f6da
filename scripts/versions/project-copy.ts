/**
 * Project copy: the project with other releases of some packages. An alias in Vitest would not reach the processes and
 * bundles that tests start, so the copy has a node_modules of its own, made of links.
 */
import { cpSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

const NOT_COPIED = new Set(['.git', '.tmp', 'node_modules'])

/** Returns the folder of a fresh copy that takes the packages `names` from the installation in `folder`. */
export function copyWith(folder: string, names: readonly string[]): string {
  const copy = `${folder}-project`
  rmSync(copy, { recursive: true, force: true })
  for (const entry of readdirSync('.')) {
    if (!NOT_COPIED.has(entry)) cpSync(entry, join(copy, entry), { recursive: true, preserveTimestamps: true })
  }
  for (const name of ['.bin', ...packagesIn('node_modules')]) {
    const link = join(copy, 'node_modules', name)
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(resolve(names.includes(name) ? folder : '.', 'node_modules', name), link)
  }
  return copy
}

function packagesIn(modules: string): readonly string[] {
  return readdirSync(modules)
    .filter((name) => !name.startsWith('.'))
    .flatMap((name) =>
      name.startsWith('@') ? readdirSync(join(modules, name)).map((one) => `${name}/${one}`) : [name],
    )
}
