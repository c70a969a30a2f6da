/**
 * Adds the reader's `--config`, `--database` or `--schema` to printed commands, so that a pasted command uses the same tables.
 *
 * @module
 */

import type { CliIo } from '../io.ts'
import type { OnceFlags } from '../load-once.ts'
import { command } from '../table.ts'

/** Text that means the same in every shell. Other text is replaced by a placeholder. */
const PLAIN = /^[\w./][\w./-]*$/

export function withSameTarget(io: CliIo, { config, database, schema }: OnceFlags): CliIo {
  const shown = (flag: string, value: string | undefined, placeholder: string) =>
    value === undefined ? [] : `${flag} ${PLAIN.test(value) ? value : placeholder}`
  // An address may hold a password.
  const option = [
    shown('--config', config, 'FILE'),
    shown('--database', database && 'URL', 'URL'),
    shown('--schema', schema, 'NAME'),
  ]
    .flat()
    .join(' ')
  if (option === '') return io
  const completed = (line: string) => (line.startsWith(`  ${command('')}`) ? `${line} ${option}` : line)
  return { ...io, out: (text) => io.out(text.split('\n').map(completed).join('\n')) }
}
