/**
 * HTML: the result as one page for a reader who has never heard of the drill. It has no scripts and loads nothing.
 *
 * @module
 */

import { homedir } from 'node:os'
import { dirname } from 'node:path'
import type { DrillResult } from '../result.ts'
import { findings } from './findings.ts'
import { exitSections, findingSections, withstoodSection } from './page/examples.ts'
import { map } from './page/map.ts'
import { type Content, markup, render } from './page/markup.ts'
import { headline, overview } from './page/overview.ts'
import { shareable } from './page/shareable.ts'
import { STYLE } from './page/style.ts'
import { windowStories } from './page/window-story.ts'
import { lastLine } from './summary.ts'

/** @param folder - Where the page's reader runs `drill replay`. */
export function html(result: DrillResult, folder: string): string {
  const found = findings(result)
  const page = markup`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${result.name}: ${headline(result, found)}</title>
<style>${STYLE}</style>
<main>${overview(result, found)}
${found.length > 0 ? findingSections(result, found, folder) : withstoodSection(result, folder)}${exitSections(result, folder)}
${map(result)}
${windowStories(result, folder)}</main>
${footer(result)}
</html>
`
  const folders = [folder, dirname(result.path), homedir()]
  // Most strings of a page occur many times.
  const cleaned = new Map<string, string>()
  return render(page, (text) => {
    if (!cleaned.has(text)) cleaned.set(text, shareable(text, folders))
    return cleaned.get(text) ?? ''
  })
}

function footer(result: DrillResult): Content {
  const { startedAt, codeHash, versions } = result
  const facts = [
    `${startedAt.slice(0, 16).replace('T', ' ')} UTC`,
    ...(codeHash === '' ? [] : [`code ${codeHash.slice(0, 12)}`]),
    ...Object.entries(versions).map(([what, version]) => `${what} ${version}`),
  ]
  return markup`<footer><p>${lastLine(result)}</p><p>Made by effectively-once · ${facts.join(' · ')}</p></footer>`
}
