/**
 * Child: the processes of the demo, which report to their parent line by line.
 *
 * A child that is about to be killed writes its last line with a synchronous call, so that SIGKILL cannot swallow it.
 *
 * @module
 */

import { type ChildProcess, fork } from 'node:child_process'
import { writeSync } from 'node:fs'

/** A line from a child. */
export type ChildLine =
  | { readonly kind: 'ready' }
  /** The broker has confirmed this message; reported before the relay gets the confirm. */
  | { readonly kind: 'confirmed'; readonly messageId: string }
  /** The consumer's result for a delivery. */
  | { readonly kind: 'consumed'; readonly messageId: string; readonly result: string }
  | { readonly kind: 'failed'; readonly message: string }

/** File descriptor on which a child reports. */
const REPORT_FD = 3

/** Reports to the parent synchronously. */
export function report(line: ChildLine): void {
  writeSync(REPORT_FD, `${JSON.stringify(line)}\n`)
}

/** Ends this process as a power cut would. */
export function dieNow(): void {
  process.kill(process.pid, 'SIGKILL')
}

export interface Child {
  readonly process: ChildProcess
  /** All reports so far. */
  readonly lines: readonly ChildLine[]
  /** Resolves with the signal or exit code that ended it. */
  readonly ended: Promise<NodeJS.Signals | number | null>
  /** Ends it within a second or two, even if it is busy. */
  stop(): Promise<void>
}

/** Starts `name` (a file beside this one, in the sources and in the built package) as a process of its own. */
export function startChild(name: string, settings: object): Child {
  const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
  // The build moves this code to dist/shared/chunks, so the path must be right from there too.
  const child = fork(new URL(`../../cli/demo/${name}.${extension}`, import.meta.url), [JSON.stringify(settings)], {
    stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'ipc'],
  })
  const lines: ChildLine[] = []
  let rest = ''
  const reports = child.stdio[REPORT_FD]
  reports?.on('data', (chunk: Buffer) => {
    const parts = `${rest}${chunk.toString('utf8')}`.split('\n')
    rest = parts.pop() ?? ''
    for (const part of parts) lines.push(JSON.parse(part) as ChildLine)
  })
  const ended = new Promise<NodeJS.Signals | number | null>((resolve) => {
    // `close` comes after the pipes are read to their end, so no line is missed.
    child.once('close', (code, signal) => resolve(signal ?? code))
  })
  return {
    process: child,
    lines,
    ended,
    async stop() {
      child.kill('SIGKILL')
      await ended
    },
  }
}
