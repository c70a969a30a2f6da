/** Runs the programs in examples/. */
import { execFile } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { withRunnable } from './compiled-example.ts'
import { quickPglite } from './quick-pglite.ts'

const run = promisify(execFile)

/** Whether an example needs more than PostgreSQL. */
export function needsBroker(code: string): boolean {
  return ['AMQP_URL', 'REDIS_URL', 'KAFKA_BROKERS'].some((name) => code.includes(name))
}

/** Runs an example and returns its output. */
export async function runExample(
  file: string,
  env: Readonly<Record<string, string>>,
  timeout = 90_000,
): Promise<string> {
  if (!existsSync('dist/index.js')) throw new Error('the package is not built: npm run build')
  const quick = await quickPglite(copyFor(file))
  const preloaded = [...quick.args, '--import', './test/support/loopback.mjs']
  const options = { env: { ...process.env, ...quick.env, ...env }, timeout }
  const { stdout } = await withRunnable(file, (program) => run(process.execPath, [...preloaded, program], options))
  return stdout.trimEnd()
}

/** The copy that an example's embedded database starts from. */
export function copyFor(file: string): 'migrated' | 'empty' {
  return migratesFirst(readFileSync(file, 'utf8')) ? 'migrated' : 'empty'
}

/**
 * Whether the program's first step creates our tables in its only embedded database, as the migrated copy was made.
 * That step would take a third of its time. Any other program starts empty, so one that forgets to migrate fails.
 */
function migratesFirst(code: string): boolean {
  const [start = ''] = /^.*?\bawait [^\n]*/s.exec(code) ?? []
  const steps =
    /^const pool = pglite\b.*^const once = createOnce\(\{\s+store: postgres\(pool\).*^await once\.migrate\(\)/ms
  return steps.test(start) && code.match(/\bpglite[(<]/g)?.length === 1
}

export interface Program {
  readonly file: string
  readonly code: string
  /** The expected output, from its last comment. */
  readonly output: string
}

/** The programs in examples/snippets. */
export function programs(): readonly Program[] {
  const names = readdirSync('examples/snippets').filter((name) => /\.(ts|mjs)$/.test(name))
  return names.map((name) => {
    const file = `examples/snippets/${name}`
    const code = readFileSync(file, 'utf8')
    const [, lines] = code.split('\n// Output:\n')
    if (lines === undefined) throw new Error(`${file} does not end with a comment "// Output:" and the lines it prints`)
    return { file, code, output: lines.replaceAll(/^\/\/ ?/gm, '').trimEnd() }
  })
}
