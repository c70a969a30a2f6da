/**
 * Program: a process of this folder, run as a user would run it. With the loader of the suites its memory and its time would
 * be part of the figures.
 *
 * @module
 */

import { type ChildProcess, fork } from 'node:child_process'
import { copyFile, mkdir } from 'node:fs/promises'
import { join, parse } from 'node:path'
import { fileURLToPath } from 'node:url'
import { compile } from '../tools/drill/file/compile.ts'

/** In the project: a package whose name is made at run time is looked for from there. */
const FOLDER = fileURLToPath(new URL('../.tmp/bench/', import.meta.url))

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
