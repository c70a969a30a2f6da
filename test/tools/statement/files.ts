import { Readable } from 'node:stream'
import type { StatementRow } from '../../../src/admin/comparison/statement-row.ts'
import type { StatementOptions } from '../../../tools/statement/options.ts'
import { openStatement, type Reading } from '../../../tools/statement/read.ts'

export async function read(
  file: string | Buffer,
  options: StatementOptions = {},
  chunkBytes = 65_536,
): Promise<{ rows: StatementRow[]; reading: Reading }> {
  const bytes = Buffer.from(file)
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, n) =>
    bytes.subarray(n * chunkBytes, (n + 1) * chunkBytes),
  )
  const statement = await openStatement(Readable.from(chunks), options)
  const rows: StatementRow[] = []
  for await (const row of statement.rows) rows.push(row)
  return { rows, reading: statement.reading() }
}

export const lines = (...texts: string[]): string => `${texts.join('\n')}\n`
