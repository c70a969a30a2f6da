/** Kills processes of a private PostgreSQL server. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Kills the postmaster and all its backends, as a power cut would. */
export function crashServer(dataDir: string): void {
  const postmaster = postmasterOf(dataDir)
  if (postmaster === undefined) return
  // A backend that started after the listing would survive. It could wait forever for a lock of a killed one, and no
  // server starts while it holds the shared memory.
  signal(postmaster, 'SIGSTOP')
  for (const pid of [...childrenOf(postmaster), postmaster]) signal(pid, 'SIGKILL')
}

/** Kills the backend that `choose` picks. The server then ends all connections and recovers. */
export function crashBackend(dataDir: string, choose: (count: number) => number): void {
  const postmaster = postmasterOf(dataDir)
  const children = postmaster === undefined ? [] : childrenOf(postmaster)
  const chosen = children[choose(children.length)]
  if (chosen !== undefined) signal(chosen, 'SIGKILL')
}

/** Whether the postmaster runs. */
export function isRunning(dataDir: string): boolean {
  const postmaster = postmasterOf(dataDir)
  return postmaster !== undefined && signal(postmaster, 0)
}

function postmasterOf(dataDir: string): number | undefined {
  try {
    const pid = Number(readFileSync(join(dataDir, 'postmaster.pid'), 'utf8').split('\n')[0])
    return pid > 1 ? pid : undefined
  } catch {
    return undefined
  }
}

function childrenOf(pid: number): readonly number[] {
  try {
    return execFileSync('ps', ['-o', 'pid=', '--ppid', String(pid)], { encoding: 'utf8' })
      .split('\n')
      .map(Number)
      .filter(Boolean)
  } catch {
    return []
  }
}

/** Returns false if the process has ended already. */
function signal(pid: number, name: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, name)
  } catch {
    return false
  }
}
