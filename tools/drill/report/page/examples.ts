/**
 * Examples: the runs that the page shows in full. These are the findings, the processes that ended by themselves, and
 * for a drill without findings a fault that the handler withstood.
 *
 * @module
 */

import type { DrillResult, WindowResult } from '../../result.ts'
import { exits, type Finding } from '../findings.ts'
import { guideSection } from './guide.ts'
import { type Content, markup, withCode } from './markup.ts'
import { picture } from './picture.ts'
import { badge, linkTo } from './status.ts'
import { fix, printed, replay } from './window-story.ts'
import { situation, title } from './words.ts'

/** The map has the other windows. */
const LINKS_MAX = 5

export function findingSections(result: DrillResult, found: readonly Finding[], folder: string): Content {
  return found.map(
    ({ verdict, window, also, ...advice }, index) =>
      markup`<section class="card" id="f${index + 1}"><p class="eyebrow">${badge(window)} <span>Finding ${index + 1} of ${found.length}: ${window.name}</span></p>
<h2>${withCode(title(verdict, window.window))}</h2>
${run(result, window)}${fix(advice, guideSection(advice.docs))}
${replay(result, window, folder)}${also.length > 0 && links(result, 'The same mistake also fails', also)}</section>\n`,
  )
}

export function exitSections(result: DrillResult, folder: string): Content {
  return exits(result).map(
    ({ window, also, ...advice }, index) =>
      markup`<section class="card" id="e${index + 1}"><p class="eyebrow"><span class="badge warning">! exit</span> <span>Changes no verdict: ${window.name}</span></p>
<h2>${withCode(`The process ends by itself ${situation(window.window)}`)}</h2>
<p>The drill did not end it. It starts a new one when needed, as a supervisor does.</p>
${run(result, window)}${fix(advice, guideSection(advice.docs))}${replay(result, window, folder)}${also.length > 0 && links(result, 'It also ends in', also)}</section>\n`,
  )
}

/** The hardest common fault is a kill after the last lasting change: the work is done, and the sender does not know. */
export function withstoodSection(result: DrillResult, folder: string): Content {
  const passed = result.windows.filter((one) => one.passed && one.run !== undefined && one.window.second === undefined)
  const kills = passed.filter(({ window: { fault, at } }) => fault === 'kill' && at?.side === 'after')
  const window =
    kills.findLast(({ window: { at } }) => at?.kind === 'sql' || at?.kind === 'http') ??
    kills[0] ??
    passed.find(({ window: { fault } }) => fault !== 'none') ??
    passed[0]
  return (
    window !== undefined &&
    markup`<section class="card"><p class="eyebrow">${badge(window)} <span>One of the runs: ${window.name}</span></p>
<h2>${withCode(title(window.verdict ?? 'one effect', window.window))}</h2>${run(result, window)}${replay(result, window, folder)}</section>\n`
  )
}

const run = ({ trace }: DrillResult, one: WindowResult): Content =>
  one.run !== undefined && [picture(one.window, one.run, trace), printed(one.run)]

function links(result: DrillResult, heading: string, windows: readonly WindowResult[]): Content {
  const more = windows.length - LINKS_MAX
  return markup`<p class="also">${heading}:</p><ul class="also">${windows.slice(0, LINKS_MAX).map((one) => markup`<li>${linkTo(result, one)}</li>`)}${
    more > 0 && markup`<li><a href="#map">and ${more} more in the map</a></li>`
  }</ul>`
}
