/** Source: the working files as a tree of git, so that two states can be compared whether or not they were committed. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** The id of a tree with all tracked and untracked files, except ignored ones. The user's index stays as it is. */
export function currentSource(root: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'effectively-once-index-'))
  const env = { ...process.env, GIT_INDEX_FILE: join(folder, 'index') }
  try {
    git(root, ['read-tree', 'HEAD'], env)
    git(root, ['add', '--all'], env)
    return git(root, ['write-tree'], env)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** The paths that differ between two trees or commits; a moved file has both. Undefined if git lacks one of the two. */
export function changedFiles(root: string, from: string, to: string): readonly string[] | undefined {
  try {
    return git(root, ['diff-tree', '-r', '-z', '--name-only', '--no-renames', from, to]).split('\0').filter(Boolean)
  } catch {
    return undefined
  }
}

export function git(root: string, args: readonly string[], env: NodeJS.ProcessEnv = process.env): string {
  return execFileSync('git', args, { cwd: root, env, encoding: 'utf8', stdio: 'pipe', maxBuffer: 2 ** 26 }).trim()
}
