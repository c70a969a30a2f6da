/** Runs a command within a bound, and ends what it has left running: that would disturb the steps after it. */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

export interface Bounds {
  readonly cwd: string
  readonly secondsMax: number
  readonly env: NodeJS.ProcessEnv
  /** A file descriptor for the command's output. */
  readonly output: number
  readonly signal: AbortSignal
}

/** Servers that were told to stop get five seconds. */
const LOOKS = 10
const LOOK_MS = 500

/** Whether the command ended with code 0. */
export async function bounded(command: readonly string[], bounds: Bounds): Promise<boolean> {
  const { cwd, secondsMax, output, signal } = bounds
  const mark = randomUUID()
  // `timeout` gives the command a process group, and passes a signal on to all of it.
  const child = spawn('timeout', ['--kill-after=30', String(secondsMax), ...command], {
    cwd,
    env: { ...process.env, ...bounds.env, CI_STEP: mark },
    stdio: ['ignore', output, output],
  })
  const interrupt = (): void => void child.kill()
  signal.addEventListener('abort', interrupt)
  const [code] = (await once(child, 'exit')) as [number | null]
  signal.removeEventListener('abort', interrupt)
  for (let look = 1; look < LOOKS && processesWith(mark).length > 0; look += 1) await sleep(LOOK_MS)
  for (const pid of processesWith(mark)) {
    console.log(`left running, and ended: ${read(pid, 'cmdline').replaceAll('\0', ' ').slice(0, 150)}`)
    kill(pid)
  }
  return code === 0
}

/** Found by their environment, because servers leave the process group. */
function processesWith(mark: string): readonly number[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger)
  return pids.filter((pid) => read(pid, 'environ').includes(`CI_STEP=${mark}`))
}

function read(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch {
    // The process has ended, or belongs to another user.
    return ''
  }
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch {
    // It has just ended.
  }
}
