/** The code of an earlier release, from the history of git. It is typed as today's, which can do more. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { tsImport } from 'tsx/esm/api'
import { writeSqlModules } from '../../scripts/build/sql-modules.ts'
import type { postgres } from '../../src/adapters/stores/postgres/index.ts'
import type { createOnce } from '../../src/index.ts'

/** The folder of each one's adapters. bf01064 is the first commit with the version 0.2.0. */
const ADAPTERS = { '5e9edd9': 'src', '45c9c98': 'src/adapters', bf01064: 'src/adapters', '2c29a7c': 'src/adapters' }

export type Commit = keyof typeof ADAPTERS

export interface Release {
  readonly createOnce: typeof createOnce
  readonly postgres: typeof postgres
  remove(): void
}

/** @param more - Further modules below `src`, whose exports have the type `More`. */
export async function codeOf<More = unknown>(commit: Commit, more: readonly string[] = []): Promise<Release & More> {
  const { folder, adapters, remove } = sourcesOf(commit)
  // One import, because each loads its own copy of the modules.
  const doors = ['src/index.ts', `${adapters}/stores/postgres/index.ts`, ...more.map((door) => `src/${door}`)]
  writeFileSync(`${folder}/both.ts`, doors.map((door) => `export * from './${door}'\n`).join(''))
  const code = await tsImport(pathToFileURL(`${folder}/both.ts`).href, import.meta.url)
  return { ...code, remove }
}

export interface Sources {
  readonly folder: string
  /** Relative to `folder`. */
  readonly adapters: string
  readonly remove: () => void
}

export function sourcesOf(commit: Commit): Sources {
  mkdirSync('.tmp', { recursive: true })
  const folder = mkdtempSync(resolve('.tmp', commit))
  const input = execFileSync('git', ['archive', commit, 'src', 'sql', 'package.json'], { maxBuffer: 2 ** 26 })
  execFileSync('tar', ['-x', '-C', folder], { input })
  writeSqlModules(folder)
  return { folder, adapters: ADAPTERS[commit], remove: () => rmSync(folder, { recursive: true }) }
}
