/**
 * The name of the memo that holds an accounted row of a statement. Handlers cannot use it.
 *
 * @module
 */

const PREFIX = '#row:'

/** The entry of the audit has the same three parts, and so names its memo. */
export function rowMemoName(effect: string, rows: number, idHash: number): string {
  return `${PREFIX}${rows}:${idHash}:${effect}`
}

export function isRowMemo({ name }: { readonly name: string }): boolean {
  return name.startsWith(PREFIX)
}

/** Tells the rows of one call apart. A fee may have the id of its charge. */
export function rowName({ id, amount }: Partial<Record<'id' | 'amount', string | undefined>>): string {
  return `${id} ${Number(amount)}`
}
