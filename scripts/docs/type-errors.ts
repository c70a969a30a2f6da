/** Type-checks examples under strict settings. */
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'

interface Module {
  /** Its place in the manual or the source. */
  readonly name: string
  readonly file: string
}

const PROJECT = '.tmp/examples.tsconfig.json'
const STRICT = {
  target: 'es2025',
  lib: ['esnext'],
  types: ['node'],
  strict: true,
  noUncheckedIndexedAccess: true,
  exactOptionalPropertyTypes: true,
  experimentalDecorators: true,
  noEmit: true,
  skipLibCheck: false,
}

/** How TypeScript finds packages: as Node.js does, and as bundlers do. */
const RESOLUTIONS = {
  nodenext: { module: 'nodenext' },
  bundler: { module: 'preserve', moduleResolution: 'bundler' },
}

/** The first line of an error. Its details are indented. */
const ERROR = /^(\S.*?)\((\d+),\d+\): (.*)$/gm

/** The compiler's output for each resolution that fails, with the name and the line of each module in place of its file. */
export function typeErrors(modules: readonly Module[]): readonly string[] {
  const names = new Map(modules.map(({ file, name }) => [file, name]))
  return Object.entries(RESOLUTIONS).flatMap(([resolution, options]) => {
    writeFileSync(PROJECT, JSON.stringify({ compilerOptions: { ...STRICT, ...options }, files: [...names.keys()] }))
    const args = ['node_modules/typescript/bin/tsc', '-p', PROJECT, '--pretty', 'false']
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
    if (status === 0) return []
    const named = stdout.replaceAll(ERROR, (_, file: string, line: string, message: string) => {
      const at = readFileSync(file, 'utf8').split('\n')[Number(line) - 1]?.trim() ?? ''
      return `${names.get(resolve(file)) ?? file} (${resolution}): ${message}\n    ${at}`
    })
    return [`${named}${stderr}`]
  })
}
