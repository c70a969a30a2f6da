/**
 * Folder lock: one process at a time has the database of a folder. PGlite itself does not notice a second one, and both
 * would destroy the files.
 *
 * The lock is a file that names its owner. A killed process leaves it. It is stale if the owner's kernel lock is free
 * (./kernel-lock.ts), or else if its process is gone or has another start time.
 *
 * @module
 */

import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, readFileSync, readlinkSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { lockInKernel } from './kernel-lock.ts'

export const LOCK = 'effectively-once.lock'
/** A younger lock without an owner is still being written. An older one was left by a crash. */
const WRITING_MS = 2_000

/** A folder whose database cannot be opened. Has an SQLSTATE and a severity, as the refusal of a server would. */
export class UnusableFolder extends Error {
  readonly code: string
  readonly severity = 'FATAL'

  constructor(code: '55006' | '55000', message: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

interface Owner {
  readonly pid: number
  readonly host: string
  /** The start time of the process, because a later process may get the same id. */
  readonly started: string | undefined
  /** The namespace of `pid` on Linux, because two containers may have the same host name. */
  readonly namespace?: string | undefined
  /** The reach of its kernel lock, if it has one. */
  readonly reach?: string | undefined
}

/**
 * Takes the folder for this process.
 *
 * @returns A function that gives it back.
 * @throws {UnusableFolder} Another process has it.
 */
export function lockFolder(folder: string): () => void {
  const lock = join(folder, LOCK)
  const held = lockInKernel(folder)
  if (held === 'taken') throw new UnusableFolder('55006', inUse(folder, ownerOf(lock)))
  const { pid } = process
  const self: Owner = { pid, host: hostname(), started: startOf(pid), namespace: ownNamespace(), reach: held?.reach }
  try {
    while (!created(lock, self)) {
      const owner = ownerOf(lock)
      const reason = owner === undefined ? beingWritten(folder, lock) : refusal(folder, owner, self)
      if (reason !== undefined) throw new UnusableFolder('55006', reason)
      removeStale(lock, owner)
    }
  } catch (error) {
    held?.release()
    throw error
  }
  return () => {
    // The folder may have been deleted, and made again by another process.
    if (isSame(ownerOf(lock), self)) rmSync(lock, { force: true })
    held?.release()
  }
}

function created(lock: string, owner: Owner): boolean {
  try {
    writeFileSync(lock, JSON.stringify(owner), { flag: 'wx' })
    return true
  } catch (error) {
    // A stale lock may be a folder (schema/formats.md), for which Windows has another code.
    if ((error as NodeJS.ErrnoException).code === 'EEXIST' || statOf(lock)?.isDirectory()) return false
    throw error
  }
}

function ownerOf(lock: string): Owner | undefined {
  try {
    const owner = JSON.parse(readFileSync(lock, 'utf8')) as Owner
    return Number.isInteger(owner.pid) ? owner : undefined
  } catch {
    return undefined
  }
}

const statOf = (path: string) => statSync(path, { throwIfNoEntry: false })
const isSame = (one: Owner | undefined, other: Owner | undefined) => JSON.stringify(one) === JSON.stringify(other)

/** Moves the lock away first. If another process has replaced it since the check, that process's lock is put back. */
function removeStale(lock: string, judged: Owner | undefined): void {
  const moved = `${lock}.stale.${randomUUID()}`
  try {
    renameSync(lock, moved)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return
    throw error
  }
  if (!isSame(ownerOf(moved), judged) && !existsSync(lock)) renameSync(moved, lock)
  rmSync(moved, { recursive: true, force: true })
}

function beingWritten(folder: string, lock: string): string | undefined {
  return Math.abs(Date.now() - (statOf(lock)?.mtimeMs ?? 0)) < WRITING_MS ? inUse(folder, undefined) : undefined
}

/** Undefined if the owner has ended. */
function refusal(folder: string, owner: Owner, self: Owner): string | undefined {
  if (self.reach !== undefined && owner.reach === self.reach) return undefined
  const orDelete = `, or delete ${join(folder, LOCK)} if it no longer uses the folder`
  if (!isVisible(owner)) return inUse(folder, owner) + orDelete
  try {
    process.kill(owner.pid, 0)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return undefined
  }
  if (startOf(owner.pid) !== owner.started) return undefined
  // Without a start time, the id may belong to another program by now.
  return inUse(folder, owner) + (owner.started === undefined ? orDelete : '')
}

/** Processes of another machine or container cannot be seen from here. */
function isVisible({ host, namespace }: Owner): boolean {
  return host === hostname() && (namespace === undefined || namespace === ownNamespace())
}

function ownNamespace(): string | undefined {
  try {
    return readlinkSync('/proc/self/ns/pid')
  } catch {
    return undefined
  }
}

/** Undefined on systems without /proc. */
function startOf(pid: number): string | undefined {
  try {
    // The 20th field after the name, which may contain any character.
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
      .replace(/^.*\) /su, '')
      .split(' ')
    // A zombie has ended, but its parent has not noticed yet.
    return fields[0] === 'Z' ? undefined : fields[19]
  } catch {
    if (process.platform === 'linux' || process.platform === 'win32') return undefined
  }
  try {
    return execFileSync('ps', ['-o', 'lstart=', '-p', String(pid)], { encoding: 'utf8' }).trim()
  } catch {
    return undefined
  }
}

function inUse(folder: string, owner: Owner | undefined): string {
  let user = owner === undefined ? 'another process' : `process ${owner.pid}`
  if (owner !== undefined && !isVisible(owner)) user += ` on ${owner.host} (another machine or container)`
  else if (owner?.pid === process.pid) {
    return `${folder} is already in use in this process (${owner.pid}), by another thread or copy of effectively-once. End its pool first`
  }
  return `${folder} is in use by ${user}, and only one process at a time can open it. Stop that process first`
}
