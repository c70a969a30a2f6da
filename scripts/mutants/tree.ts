/**
 * Tree: a copy of the sources in which one file at a time is broken. Files are hard links, so a copy costs no space; a
 * changed one is a new file, so the sources themselves stay as they are.
 */
import {
  copyFileSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { writeSqlModules } from '../build/sql-modules.ts'
import { brokenFile, readSources, type Sources } from './locate.ts'
import type { Mutant } from './mutant.ts'

const PARTS = ['src', 'tools', 'sql', 'test', 'scripts', 'examples', 'package.json', 'tsconfig.json']

export class Tree {
  readonly root: string = mkdtempSync(join(tmpdir(), 'effectively-once-mutants-'))
  readonly #from: string
  readonly #sources: Sources

  constructor(from: string) {
    this.#from = from
    this.#sources = readSources(from)
    for (const part of PARTS) this.#link(part)
    // Some tests build an earlier release from the history.
    for (const part of ['node_modules', '.git']) symlinkSync(join(from, part), join(this.root, part))
    writeSqlModules(this.root)
  }

  /** Breaks one file and returns its path. @throws if the mutant is stale. */
  apply(mutant: Mutant): string {
    const { file, text } = brokenFile(mutant, this.#sources)
    this.#replace(file)
    writeFileSync(join(this.root, file), text)
    writeSqlModules(this.root)
    return file
  }

  restore(file: string): void {
    this.#replace(file)
    linkOrCopy(join(this.#from, file), join(this.root, file))
    writeSqlModules(this.root)
  }

  remove(): void {
    rmSync(this.root, { recursive: true, force: true, maxRetries: 5 })
  }

  #replace(file: string): void {
    rmSync(join(this.root, file), { force: true })
  }

  #link(part: string): void {
    const entries = readdirSync(this.#from, { withFileTypes: true }).find(({ name }) => name === part)
    const files = entries?.isDirectory() === true ? filesOf(this.#from, part) : [part]
    for (const file of files) {
      mkdirSync(dirname(join(this.root, file)), { recursive: true })
      linkOrCopy(join(this.#from, file), join(this.root, file))
    }
  }
}

function filesOf(root: string, folder: string): readonly string[] {
  return readdirSync(join(root, folder), { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() && !entry.parentPath.includes('node_modules'))
    .map((entry) => join(entry.parentPath, entry.name).slice(root.length + 1))
}

/** Hard links cannot cross file systems. */
function linkOrCopy(from: string, to: string): void {
  try {
    linkSync(from, to)
  } catch {
    copyFileSync(from, to)
  }
}
