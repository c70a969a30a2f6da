/** Sample: CI runs a part of each slow check. The commit chooses the part, so one commit always gets the same verdict. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'

/**
 * The items that `--sample SIZE` selects, in their order; all of them without the flag.
 *
 * @throws {TypeError} if `size` is not a whole number above 0.
 */
export function sampleOf<Item>(
  items: readonly Item[],
  nameOf: (item: Item) => string,
  size: string | undefined,
  commit?: string,
): readonly Item[] {
  if (size === undefined) return items
  if (!/^[1-9]\d*$/.test(size)) throw new TypeError(`--sample takes a whole number above 0, got "${size}"`)
  const seed = commit ?? execFileSync('git', ['rev-parse', 'HEAD'], { encoding: 'utf8' }).trim()
  const lotOf = (item: Item): string =>
    createHash('sha256')
      .update(`${seed} ${nameOf(item)}`)
      .digest('hex')
  const drawn = new Set(items.map(lotOf).sort().slice(0, Number(size)))
  return items.filter((item) => drawn.has(lotOf(item)))
}
