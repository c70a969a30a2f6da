/**
 * Own process: runs the drill of a test in a child process.
 *
 * In the process of a test, Jest forbids `import()` and fake timers stop the drill. A runner also kills its worker right
 * after a time-out, before temporary databases can be dropped; the child outlives the worker and drops them.
 *
 * @module
 */

import { fork } from 'node:child_process'
import { once } from 'node:events'
import type { DrillOptions } from '../drill.ts'
import type { DrillResult } from '../result.ts'
import { DrillRefused } from '../safety-checks.ts'
import type { FromDrill, Task, ToDrill } from './protocol.ts'

export interface Host {
  /** The built ./child.ts. */
  readonly entry: string
  /** False if the runner keeps its process alive while a test runs, and expects it to end by itself afterwards. */
  readonly keepsAlive: boolean
  /** Called synchronously when the signal aborts, with the text about the windows so far. */
  readonly onAbort: (found: string) => void
}

type Last = Extract<FromDrill, { kind: 'result' | 'error' }>

export async function inOwnProcess(task: Task, options: DrillOptions, host: Host): Promise<DrillResult> {
  const { signal, onProgress, env, ...plain } = options
  const child = fork(host.entry, {
    execArgv: [],
    // Jest gives each test file a copy of the environment.
    env: process.env,
    serialization: 'advanced',
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    // Keeps Ctrl+C and the kill of the worker's group from the child. It notices the closed channel instead.
    detached: true,
  })
  let found = ''
  let last: Last | undefined
  let failure: { readonly error: unknown } | undefined
  const send = (message: ToDrill): void => void child.send(message, () => {})
  const abort = (): void => {
    send({ kind: 'abort' })
    host.onAbort(found)
  }
  child.on('message', (message: FromDrill) => {
    if (message.kind === 'found') found = message.text
    else if (message.kind !== 'progress') last = message
    else if (failure === undefined) {
      try {
        onProgress?.(message.progress)
      } catch (error) {
        failure = { error }
        send({ kind: 'abort' })
      }
    }
  })
  const closed = once(child, 'close')
  try {
    if (signal?.aborted === true) send({ kind: 'abort' })
    send({ kind: 'start', task, options: { ...plain, env: env && { ...env } } })
    signal?.addEventListener('abort', abort)
    if (!host.keepsAlive) for (const handle of [child, child.channel]) handle?.unref()
    const [code, killedBy] = await closed
    if (failure !== undefined) throw failure.error
    if (last === undefined) throw new Error(`the process of the drill ended (${killedBy ?? code}); see its output`)
    if (last.kind === 'error') throw errorOf(last)
    return last.result
  } finally {
    signal?.removeEventListener('abort', abort)
    if (child.connected) child.disconnect()
  }
}

function errorOf({ name, message, cause, result }: Extract<Last, { kind: 'error' }>): Error {
  const Kind = name === 'DrillRefused' ? DrillRefused : name === 'TypeError' ? TypeError : Error
  const error = new Kind(message, cause === undefined ? undefined : { cause })
  // Not enumerable, because test runners print every member of an error.
  return Object.defineProperty(error, 'result', { value: result, configurable: true })
}
