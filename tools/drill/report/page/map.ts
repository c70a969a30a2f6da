/**
 * Map: all windows of a drill, each at the step that its fault hits, and each a link to its story.
 *
 * A cell names its fault instead of standing in a column for it, because a phone has no room for thirteen columns.
 *
 * @module
 */

import type { DrillResult, WindowResult } from '../../result.ts'
import { type BoundaryName, boundaryText, sameBoundary } from '../../run/boundary.ts'
import { faultText, windowName } from '../../run/window.ts'
import { type Content, markup, withCode } from './markup.ts'
import { classOf, executedFor, numberOf, SIGNS, statusWord } from './status.ts'

export function map(result: DrillResult): Content {
  const deliveries = result.windows.filter(({ window }) => window.at === undefined)
  return markup`<section id="map"><h2>Map of all cases</h2>
<p>Each case is one fault at one moment, called a <i>window</i>. Its cell leads to the story of its run, and to the command that repeats it.</p>
<h3>How deliveries arrive</h3><div class="cells">${deliveries.map((one) => cell(result, one, one.name))}</div>
${stepTable(result)}${pairTable(result)}${
  result.notTried.length > 0 &&
  markup`<h3>Not tried</h3><ul class="muted">${result.notTried.map((text) => markup`<li>${withCode(text)}</li>`)}</ul>`
}</section>`
}

function stepTable(result: DrillResult): Content {
  const singles = result.windows.filter(({ window }) => window.second === undefined)
  const places = [...result.trace, ...singles.flatMap(({ window }) => window.at ?? [])]
  const steps = places.filter((place, index) => places.findIndex((one) => sameBoundary(one, place)) === index)
  const cells = (step: BoundaryName, side: string): Content =>
    singles
      .filter(({ window: { at } }) => at?.side === side && sameBoundary(at, step))
      .map((one) => cell(result, one, faultText(one.window.fault)))
  const rows = steps.map(
    (step) =>
      markup`<tr><th scope="row">${boundaryText(step)}</th><td data-side="before">${cells(step, 'before')}</td><td data-side="after">${cells(step, 'after')}</td></tr>\n`,
  )
  return (
    rows.length > 0 &&
    markup`<h3>Faults at each step of the handler</h3>
<table><thead><tr><th scope="col">Step</th><th scope="col">Before it</th><th scope="col">After it</th></tr></thead><tbody>${rows}</tbody></table>`
  )
}

function pairTable(result: DrillResult): Content {
  const byFirst = new Map<string, Content[]>()
  for (const one of result.windows) {
    const { second, ...first } = one.window
    if (second === undefined) continue
    const name = windowName(first)
    byFirst.set(name, [
      ...(byFirst.get(name) ?? []),
      cell(result, one, `${windowName(second)} in process ${second.actor}`),
    ])
  }
  const rows = [...byFirst].map(([name, cells]) => markup`<tr><th scope="row">${name}</th><td>${cells}</td></tr>\n`)
  return (
    rows.length > 0 &&
    markup`<h3>A second fault during the recovery</h3>
<table><thead><tr><th scope="col">First fault</th><th scope="col">Second fault</th></tr></thead><tbody>${rows}</tbody></table>`
  )
}

function cell(result: DrillResult, window: WindowResult, label: string): Content {
  const { status } = window
  const number = numberOf(result, window)
  const word = status === 'passed' ? markup`<span class="sr">: passed</span>` : markup`: <b>${statusWord(window)}</b>`
  const exits = (executedFor(result, window)?.run?.deaths.length ?? 0) > 0 && markup` <em>exit</em>`
  return markup`<a id="m${number}" href="#w${number}" class="cell ${classOf(status)}">${SIGNS[status]} ${label}${word}${exits}</a>`
}
