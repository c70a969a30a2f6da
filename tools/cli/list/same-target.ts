/**
 * Adds the reader's `--config` or `--schema` to printed commands, so that a pasted command uses the same tables.
 *
 * @module
 */

import type { CliIo } from '../io.ts'
import { command } from '../table.ts'
import type { OnceFlags } from '../with-once.ts'

/** Text that means the same in every shell. Other text is replaced by a placeholder. */
const PLAIN = /^[\w./][\w./-]*$/

export function withSameTarget(io: CliIo, { config, schema }: OnceFlags): CliIo {
  const [flag, value, placeholder] = config === undefined ? ['--schema', schema, 'NAME'] : ['--config', config, 'FILE']
  if (value === undefined) return io
  const option = `${flag} ${PLAIN.test(value) ? value : placeholder}`
  const completed = (line: string) => (line.startsWith(`  ${command('')}`) ? `${line} ${option}` : line)
  return { ...io, out: (text) => io.out(text.split('\n').map(completed).join('\n')) }
}
