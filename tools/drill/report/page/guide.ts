/**
 * Guide: the section of the guide that an advice names, as part of the page.
 *
 * The guide is a file of the package. A link to it would lead nowhere for a reader who was sent the page.
 *
 * @module
 */

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { type Content, markup, withCode } from './markup.ts'

const PACKAGE = 'effectively-once/'

/** @param docs - The `docs` of an advice. @returns Undefined if the package was installed without its docs. */
export function guideSection(docs: string): Content {
  const [file = '', anchor] = docs.slice(PACKAGE.length).split('#')
  for (const section of read(file).split(/^#{2,3} /m)) {
    const [heading = '', ...lines] = section.split(/\r?\n/)
    if (
      heading
        .toLowerCase()
        .replaceAll(/[^\w -]/g, '')
        .replaceAll(' ', '-') !== anchor
    )
      continue
    const parts = lines.join('\n').split(/^```.*$/m)
    const body = parts.map((part, index) => (index % 2 === 0 ? prose(part) : markup`<pre>${part.trim()}</pre>`))
    return markup`<details class="guide"><summary>Read the guide: ${heading}</summary>${body}</details>`
  }
  return undefined
}

function read(file: string): string {
  try {
    const manifest = createRequire(import.meta.url).resolve(`${PACKAGE}package.json`)
    return readFileSync(join(dirname(manifest), file), 'utf8')
  } catch {
    return ''
  }
}

/** Paragraphs, lists and tables. A link becomes its text, and a table a list. */
function prose(markdown: string): Content {
  const blocks = markdown.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1').split(/\n{2,}/)
  return blocks.map((untrimmed) => {
    const block = untrimmed.trim()
    if (!/^(\||- |\d+\. )/.test(block)) return block !== '' && markup`<p>${withCode(block)}</p>`
    const items = block.startsWith('|')
      ? block
          .split('\n')
          .slice(2)
          .map((row) => row.slice(1, -1).replaceAll(' | ', ': '))
      : block.split(/^(?:-|\d+\.) /m).slice(1)
    return markup`<ul>${items.map((item) => markup`<li>${withCode(item.trim())}</li>`)}</ul>`
  })
}
