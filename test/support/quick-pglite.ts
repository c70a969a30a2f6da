/** Arguments and environment with which a process starts its embedded database in a fifth of the usual time. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { inject } from 'vitest'
import { PLAIN_WASM } from './plain-wasm.ts'
import { programOf } from './processes/program.ts'

interface Start {
  readonly args: readonly string[]
  readonly env: Readonly<Record<string, string>>
}

let made: Promise<string> | undefined

export async function quickPglite(): Promise<Start> {
  made ??= emptyDatabase()
  const preloaded = new URL('copied-pglite.mjs', import.meta.url).href
  return { args: [...PLAIN_WASM, '--import', preloaded], env: { EMPTY_PGLITE: await made } }
}

async function emptyDatabase(): Promise<string> {
  const file = join(inject('programs'), 'empty-pglite.tar')
  if (existsSync(file)) return file
  await promisify(execFile)(process.execPath, [...PLAIN_WASM, await programOf('empty-pglite.ts'), file])
  return file
}
