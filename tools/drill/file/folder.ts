/**
 * Folder: a temporary folder for the compiled files of one drill. It is removed even if the process exits early or is killed.
 *
 * @module
 */

import { rmSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { watchFolder } from '../../services/watchdog.ts'

export interface Folder {
  readonly path: string
  readonly remove: () => Promise<void>
}

const open = new Set<string>()

export async function openFolder(): Promise<Folder> {
  const path = await mkdtemp(join(tmpdir(), 'effectively-once-drill-'))
  if (open.size === 0) process.once('exit', removeAll)
  open.add(path)
  const endWatch = watchFolder(path)
  return {
    path,
    remove: async () => {
      // Processes that are being killed may still write.
      await rm(path, { recursive: true, force: true, maxRetries: 5 })
      endWatch()
      open.delete(path)
      if (open.size === 0) process.removeListener('exit', removeAll)
    },
  }
}

function removeAll(): void {
  for (const path of open) rmSync(path, { recursive: true, force: true })
}
