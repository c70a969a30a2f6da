/** Runs `effectively-once doctor` in this process. */
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import type { DoctorReport } from '../../../tools/cli/commands/doctor.ts'
import { run } from '../../../tools/cli/run.ts'

/** @param target - An address, or the path of a configuration file. */
export async function doctor(target: string, ...words: string[]): Promise<{ code: number; out: string }> {
  const lines: string[] = []
  const io = { out: (text: string) => lines.push(text), err() {}, env: {}, cwd: process.cwd() }
  const flag = target.endsWith('.mjs') ? '--config' : '--database'
  const code = await run(['doctor', flag, target, ...words], '0.0.0', { ...io, signal: new AbortController().signal })
  return { code, out: lines.join('\n') }
}

/** The level and code of each finding. Also checks that only errors fail the command. */
export async function found(target: string, ...words: string[]): Promise<string[]> {
  const { code, out } = await doctor(target, '--json', ...words)
  const { findings } = JSON.parse(out) as DoctorReport
  expect(code).toBe(findings.some(({ level }) => level === 'error') ? 1 : 0)
  for (const { fact, consequence, cure } of findings) expect([fact, consequence, cure]).not.toContain('')
  return findings.map(({ level, code }) => `${level} ${code}`)
}

/** A configuration file that exports `once`. */
export async function configOf(once: object): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'effectively-once-doctor-'))
  const name = randomUUID()
  Reflect.set(globalThis, name, once)
  onTestFinished(async () => {
    Reflect.deleteProperty(globalThis, name)
    await rm(folder, { recursive: true })
  })
  const path = join(folder, 'config.mjs')
  await writeFile(path, `export const once = globalThis['${name}']`)
  return path
}
