/**
 * Program: a process of this folder, run as a user would run it. With the loader of the suites its memory and its time would
 * be part of the figures.
 *
 * @module
 */

import { type ChildProcess, fork } from 'node:child_process'
import { once as event } from 'node:events'
import { copyFile, mkdir } from 'node:fs/promises'
import { join, parse } from 'node:path'
import { fileURLToPath } from 'node:url'
import { compile } from '../tools/drill/file/compile.ts'

/** In the project: a package whose name is made at run time is looked for from there. */
const FOLDER = fileURLToPath(new URL('../.tmp/bench/', import.meta.url))
const ANSWER_MS_MAX = 120_000

/**
 * Starts a file of this folder.
 *
 * @param env - Added to the environment of the suite.
 */
export async function startProgram(
  file: string,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<ChildProcess> {
  const compiled = await compile(fileURLToPath(new URL(file, import.meta.url)))
  const program = join(FOLDER, `${parse(file).name}.mjs`)
  await mkdir(FOLDER, { recursive: true })
  await copyFile(fileURLToPath(compiled.url), program)
  await compiled.remove()
  return fork(program, args, {
    execArgv: [],
    env: { ...process.env, ...env },
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
}

/** The next number that a program sends. */
export async function answerOf(child: ChildProcess): Promise<number> {
  const answered = new AbortController()
  const timer = setTimeout(() => answered.abort(new Error(`no answer within ${ANSWER_MS_MAX} ms`)), ANSWER_MS_MAX)
  const exited = event(child, 'exit', answered).then(() => {
    throw new Error('a program ended before it answered')
  })
  try {
    const [answer] = await Promise.race([event(child, 'message', answered), exited])
    return answer
  } finally {
    clearTimeout(timer)
    answered.abort()
  }
}
