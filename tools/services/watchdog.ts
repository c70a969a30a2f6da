/**
 * Watchdog: cleans up a private server or a temporary folder if the process that started it ends for any reason.
 *
 * A shell in its own process group waits on a pipe from this process. When the pipe closes, the shell ends a PostgreSQL
 * that is still running and removes the folder.
 *
 * @module
 */

import { spawn } from 'node:child_process'
import type { Writable } from 'node:stream'

/** Servers that are being killed still write: removing is tried for a few seconds. */
const SCRIPT = `
read -r word
[ -z "$word" ] || exit 0
pid=$(head -n 1 "$1/data/postmaster.pid" 2>/dev/null) && kill -QUIT "$pid" 2>/dev/null
for _ in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do
  rm -rf "$1" 2>/dev/null
  sleep 0.2
  [ -e "$1" ] || exit 0
done
`

/** A word on the pipe cancels the kill. */
const KILL = 'read -r word; [ -n "$word" ] || kill -KILL "$1"'

/**
 * Watches over `folder` for as long as this process lives.
 *
 * @returns Cancels the watch.
 */
export function watchFolder(folder: string): () => void {
  const input = shell(SCRIPT, folder)
  return () => void input.end('removed\n')
}

/**
 * Kills a stopped process (SIGSTOP) if this process ends, because it would stay stopped forever.
 *
 * @returns Cancels the watch. Call it before the id can belong to another process.
 */
export function watchStopped(pid: number): () => void {
  const input = shell(KILL, String(pid))
  return () => void input.end('goes on\n')
}

function shell(script: string, argument: string): Writable {
  // Outside the terminal's process group, so that Ctrl+C does not end the shell as well.
  const started = spawn('/bin/sh', ['-c', script, 'watchdog', argument], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  // Without a shell there is no clean-up.
  started.on('error', () => {})
  started.stdin.on('error', () => {})
  started.unref()
  return started.stdin
}
