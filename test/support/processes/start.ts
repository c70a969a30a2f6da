/** Starts a program of this folder that ends with `answerCalls` (./calls.ts), on an earlier release or on today's code. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { onTestFinished } from 'vitest'
import type { Commit } from '../released-code.ts'
import type { Calls } from './calls.ts'
import { programOf } from './program.ts'

export interface Started<Given extends Calls<Given>> {
  /** One call at a time. Arguments and results are JSON. */
  ask<Name extends keyof Given>(name: Name, ...values: Parameters<Given[Name]>): Promise<unknown>
  /** With SIGKILL. The end of the test does it too. */
  kill(): Promise<void>
  /** The exit code and the signal. */
  readonly exited: Promise<unknown[]>
}

export async function startProgram<Given extends Calls<Given>>(
  name: string,
  release: Commit | 'today',
  env: Readonly<Record<string, string>>,
): Promise<Started<Given>> {
  const child = fork(await programOf(name, release), { execArgv: [], env: { ...process.env, ...env } })
  const exited = once(child, 'exit')
  const kill = async () => void (child.kill('SIGKILL') && (await exited))
  onTestFinished(kill)
  const answer = async (): Promise<unknown> => {
    const ended = exited.then(() => Promise.reject(new Error(`${name} of ${release} has ended`)))
    return (await Promise.race([once(child, 'message'), ended]))[0].value
  }
  await answer()
  return {
    kill,
    exited,
    ask(...call) {
      child.send(call)
      return answer()
    },
  }
}
