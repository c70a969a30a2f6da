/**
 * Folder lock: one process at a time has the database of a folder. PGlite itself does not notice a second one, and both
 * would destroy the files.
 *
 * The lock is a folder that holds its owner's name. It is created under another name and then renamed, so it appears
 * complete on every file system. A killed process leaves its lock. That lock is stale if its process is gone, or has
 * another start time than the owner.
 *
 * @module
 */

import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'

export const LOCK = 'effectively-once.lock'
const OWNER = 'owner.json'

/** A folder whose database cannot be opened. Has an SQLSTATE and a severity, as the refusal of a server would. */
export class UnusableFolder extends Error {
  readonly code: string
  readonly severity = 'FATAL'

  constructor(code: '55006' | '55000', message: string) {
    super(message)
    this.code = code
  }
}

interface Owner {
  readonly pid: number
  readonly host: string
  /** The start time of the process, because a later process may get the same id. */
  readonly started: string | undefined
}

/**
 * Takes the folder for this process.
 *
 * @returns A function that gives it back.
 * @throws {Error} Another process has it.
 */
export function lockFolder(folder: string): () => void {
  const lock = join(folder, LOCK)
  const own = `${lock}.${process.pid}`
  rmSync(own, { recursive: true, force: true })
  mkdirSync(own)
  writeFileSync(join(own, OWNER), JSON.stringify(self()))
  try {
    while (!renamed(own, lock)) {
      const owner = ownerOf(lock)
      if (owner !== undefined && isThere(owner)) throw new UnusableFolder('55006', refusal(folder, lock, owner))
      removeStale(lock, owner)
    }
  } finally {
    rmSync(own, { recursive: true, force: true })
  }
  return () => rmSync(lock, { recursive: true, force: true })
}

function self(): Owner {
  return { pid: process.pid, host: hostname(), started: startOf(process.pid) }
}

/** Renaming fails if the target is a folder that is not empty. */
function renamed(from: string, to: string): boolean {
  try {
    renameSync(from, to)
    return true
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOTEMPTY' || code === 'EEXIST' || code === 'EPERM') return false
    throw error
  }
}

function ownerOf(lock: string): Owner | undefined {
  try {
    return JSON.parse(readFileSync(join(lock, OWNER), 'utf8')) as Owner
  } catch {
    return undefined
  }
}

/** Moves the lock away first. If another process has replaced it since the check, that process's lock is put back. */
function removeStale(lock: string, judged: Owner | undefined): void {
  const aside = `${lock}.stale.${process.pid}`
  if (!renamed(lock, aside)) return
  const moved = ownerOf(aside)
  if (moved?.pid !== judged?.pid || moved?.started !== judged?.started) renamed(aside, lock)
  rmSync(aside, { recursive: true, force: true })
}

function isThere({ pid, host, started }: Owner): boolean {
  // Processes of another machine or container cannot be seen from here.
  if (host !== hostname()) return true
  try {
    process.kill(pid, 0)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false
  }
  return startOf(pid) === started
}

/** Undefined on systems without /proc. */
function startOf(pid: number): string | undefined {
  try {
    // The 20th field after the name, which may contain any character.
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
      .replace(/^.*\) /su, '')
      .split(' ')
    return fields[19]
  } catch {
    if (process.platform === 'linux' || process.platform === 'win32') return undefined
  }
  try {
    return execFileSync('ps', ['-o', 'lstart=', '-p', String(pid)], { encoding: 'utf8' }).trim()
  } catch {
    return undefined
  }
}

function refusal(folder: string, lock: string, { pid, host }: Owner): string {
  if (host !== hostname()) {
    return `${folder} is in use by process ${pid} on ${host}. Stop it, or delete ${lock} if that machine no longer runs`
  }
  if (pid === process.pid) {
    return `${folder} is already in use in this process (${pid}), by another copy of effectively-once. End its pool first`
  }
  return `${folder} is in use by process ${pid}, and only one process at a time can open it. Stop that process first`
}
