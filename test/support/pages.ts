/** Code that a test takes from a page of the manual. */
import { readFileSync } from 'node:fs'
import { extractOf } from '../../scripts/docs/extracts.ts'
import { fencesOf } from '../../scripts/docs/markdown.ts'

/** The first block of `page` whose tag or code contains `text`. */
export function blockOf(page: string, text: string): string {
  const block = fencesOf(readFileSync(page, 'utf8')).find(({ words, code }) =>
    [...words, code].join(' ').includes(text),
  )
  if (block === undefined) throw new Error(`${page} has no block with ${text}`)
  return block.code
}

/** A region of a script that a page links to. */
export function regionOf(path: string, region: string): string {
  return extractOf(path, readFileSync(path, 'utf8'), region)
}
