/**
 * Operations as files, for Node.js. The rest of the client uses web APIs only.
 *
 * @module
 */

import { createHash, randomUUID } from 'node:crypto'
import { link, mkdir, open, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { threadId } from 'node:worker_threads'
import { inTheWay, type OperationStorage, type Turn, turnOf } from '../storage.ts'

export type { OperationStorage, StoredEntry, Turn } from '../storage.ts'

export interface FileStorageOptions {
  /** Folder for the files. It is created for the current user only, because the files contain the requests. */
  readonly folder: string
}

const ENTRY = '.operation'
const TURN = '.turn'
/** Distinguishes this process from its predecessor: after a restart in a container both have the same host name and id. */
const RUN = randomUUID()
/** Names of files have at most 255 bytes. */
const NAME_MAX = 200

/** Stores each operation in a file of its own. A write resolves when the file is safely on disk. */
export function fileStorage({ folder }: FileStorageOptions): OperationStorage {
  const path = (id: string, suffix: string): string => join(folder, fileName(id) + suffix)
  // On every use, because the folder may have been removed, or an earlier failure may have been fixed.
  const ready = () => mkdir(folder, { recursive: true, mode: 0o700 })

  /** Writes a temporary file, flushes it and renames it, so that a reader sees either the old or the new text. */
  const replace = async (target: string, text: string): Promise<void> => {
    await ready()
    const temporary = temporaryName(target, HALF)
    try {
      const file = await open(temporary, 'wx', 0o600)
      try {
        await file.writeFile(text)
        await file.sync()
      } finally {
        await file.close()
      }
      await rename(temporary, target)
    } catch (error) {
      await rm(temporary, { force: true })
      throw error
    }
    await syncFolder(folder)
  }

  return {
    name: `file:${folder}`,
    sharedBy: 'host',
    async entries() {
      await ready()
      const all = await readdir(folder)
      await sweep(folder, all)
      const names = all.filter((name) => name.endsWith(ENTRY)).sort()
      const read = names.map(async (name) => ({ name, content: await textOf(join(folder, name)) }))
      return (await Promise.all(read)).flatMap(({ name, content }) =>
        content === undefined ? [] : [entryOf(name, content)],
      )
    },
    async read(id) {
      const content = await textOf(path(id, ENTRY))
      return content === undefined ? undefined : entryOf(fileName(id) + ENTRY, content).text
    },
    async write(id, text) {
      await replace(path(id, ENTRY), `${JSON.stringify(id)}\n${text}`)
    },
    async remove(id) {
      await rm(path(id, ENTRY), { force: true })
      await syncFolder(folder)
    },
    async takeTurn(id, turn, now) {
      await ready()
      const target = path(id, TURN)
      const content = JSON.stringify({ ...turn, ...ourselves() })
      for (;;) {
        if (await createWhole(target, content)) return undefined
        const old = await textOf(target)
        if (old === undefined) continue
        const found = turnOf(old)
        if (inTheWay(found, turn.owner, now) && !isDead(old)) return found
        if (found?.owner === turn.owner) {
          await replace(target, content)
          return undefined
        }
        await takeAway(target, old)
      }
    },
    async endTurn(id, owner) {
      const target = path(id, TURN)
      const old = await textOf(target)
      if (turnOf(old)?.owner === owner) await rm(target, { force: true })
    },
  }
}

/** Temporary files left by a crash are never read, and are removed after a while. */
const HALF = '.tmp'
const OLD = '.old'
const LEFT_BEHIND_MS = 3_600_000

/** A random name, because process id and counter would repeat after a restart in a container. */
function temporaryName(target: string, suffix: string): string {
  return `${target}.${randomUUID()}${suffix}`
}

async function sweep(folder: string, names: readonly string[]): Promise<void> {
  for (const name of names) {
    if (!name.endsWith(HALF) && !name.endsWith(OLD)) continue
    const path = join(folder, name)
    const found = await stat(path).catch(() => undefined)
    if (found !== undefined && Date.now() - found.mtimeMs > LEFT_BEHIND_MS) await rm(path, { force: true })
  }
}

/** A file name that shows the id if possible. Ids are visible ASCII, so a space marks the files that belong to no id. */
function fileName(id: string): string {
  if (id.startsWith(' ')) return id.slice(1)
  const encoded = encodeURIComponent(id).replaceAll('.', '%2E')
  if (encoded.length <= NAME_MAX) return encoded
  return `${encoded.slice(0, 100)}.${createHash('sha256').update(id).digest('hex')}`
}

function entryOf(name: string, content: string): { readonly id: string; readonly text: string } {
  const end = content.indexOf('\n')
  const file = name.slice(0, -ENTRY.length)
  try {
    const id: unknown = JSON.parse(content.slice(0, Math.max(0, end)))
    if (typeof id === 'string' && fileName(id) === file) return { id, text: content.slice(end + 1) }
  } catch {
    // Not one of our entries, so it is returned unchanged.
  }
  return { id: ` ${file}`, text: content }
}

async function textOf(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}

function ourselves() {
  return { host: hostname(), pid: process.pid, thread: threadId, run: RUN }
}

/** Whether the turn was taken by a process of this machine that is gone. */
function isDead(text: string): boolean {
  const { host, pid, thread, run } = JSON.parse(text) as Turn & Partial<ReturnType<typeof ourselves>>
  if (host !== hostname() || typeof pid !== 'number') return false
  if (pid === process.pid && thread === threadId) return run !== RUN
  try {
    process.kill(pid, 0)
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH'
  }
}

/**
 * Creates a file atomically with its text; false if it exists. A file that is first created and then written could be
 * read in between, and an empty turn blocks no sender.
 */
async function createWhole(target: string, text: string): Promise<boolean> {
  const temporary = temporaryName(target, HALF)
  try {
    await writeFile(temporary, text, { flag: 'wx', mode: 0o600 })
    await link(temporary, target)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw error
  } finally {
    await rm(temporary, { force: true })
  }
}

/** Removes the turn that was read, and puts back another one that had come in between. */
async function takeAway(target: string, old: string): Promise<void> {
  const moved = temporaryName(target, OLD)
  try {
    await rename(target, moved)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return
    throw error
  }
  const taken = await textOf(moved)
  if (taken !== undefined && taken !== old) await link(moved, target).catch(() => undefined)
  await rm(moved, { force: true })
}

/** A rename or removal is on disk when its folder is. Some systems cannot sync folders; they need not. */
async function syncFolder(folder: string): Promise<void> {
  const handle = await open(folder, 'r').catch(() => undefined)
  await handle?.sync().catch(() => undefined)
  await handle?.close()
}
