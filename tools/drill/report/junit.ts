/**
 * JUnit: a drill's windows as test cases, for the pages that CI systems make of them.
 *
 * @module
 */

import { withoutPasswords } from '../passwords.ts'
import { type DrillResult, isFailure, type WindowResult } from '../result.ts'
import { adviceFor } from './findings.ts'
import { againLine, steps, verdictText } from './story.ts'
import { whyEnded, whyNotRun } from './summary.ts'

/** @param folder - Where the reader runs `drill replay`. */
export function junit(result: DrillResult, folder: string = process.cwd()): string {
  const { name, windows, tookMs, startedAt } = result
  const cases = windows.map((window) => testCase(name, window.name, window.run?.tookMs, inner(window, result, folder)))
  const errors = windows.filter(({ error }) => error !== undefined).length
  const skipped = windows.filter(({ status }) => status === 'not run').length - errors
  const end = endOf(result)
  if (end !== undefined) cases.push(testCase(name, 'the drill runs to its end', 0, end))
  const suite =
    `name="${attribute(name)}" tests="${cases.length}" failures="${windows.filter(isFailure).length}" ` +
    `errors="${errors + (end === undefined ? 0 : 1)}" skipped="${skipped}" time="${seconds(tookMs)}" ` +
    `timestamp="${startedAt.slice(0, 19)}"`
  return [
    '<?xml version="1.0" encoding="UTF-8"?>',
    `<testsuites><testsuite ${suite}>`,
    ...cases,
    '</testsuite></testsuites>',
    '',
  ].join('\n')
}

/** Skipped cases alone look green, so a drill that was cut short gets one more case, with an error. */
function endOf(result: DrillResult): string | undefined {
  const why = whyEnded(result)
  if (why === undefined || result.endedEarly === 'bail') return undefined
  return element('error', why, result.error ?? '')
}

function inner(window: WindowResult, result: DrillResult, folder: string): string {
  const { status, run, equalTo, error } = window
  if (error !== undefined) return element('error', whyNotRun(result, window), error)
  if (status === 'not run') return `<skipped message="${attribute(whyNotRun(result, window))}"/>`
  const again = againLine(result, window, folder).trim()
  if (status === 'passed') {
    const deaths = (run?.deaths ?? []).map(({ cause }) => `a process ended by itself: ${cause}`)
    return deaths.length === 0 ? '' : `<system-out>${content([...deaths, again].join('\n'))}</system-out>`
  }
  const advice = adviceFor(window, result)
  const lines = [
    ...(advice === undefined ? [] : [`fix: ${advice.sentence}`, `guide: ${advice.docs}`]),
    ...(run === undefined ? [`equal to: ${equalTo ?? ''}`] : steps(run)),
    again,
  ]
  return element('failure', verdictText(window), lines.join('\n'))
}

function testCase(drill: string, name: string, tookMs: number | undefined, inside: string): string {
  const head = `classname="drill.${attribute(drill)}" name="${attribute(name)}" time="${seconds(tookMs ?? 0)}"`
  return inside === '' ? `  <testcase ${head}/>` : `  <testcase ${head}>\n    ${inside}\n  </testcase>`
}

const element = (name: string, message: string, text: string): string =>
  `<${name} message="${attribute(message)}">${content(text)}</${name}>`

const content = (text: string): string => escaped(withoutPasswords(text))

const seconds = (ms: number): string => (ms / 1_000).toFixed(3)

/** A parser turns a line break in an attribute into a space. */
const attribute = (text: string): string => escaped(text).replaceAll('\n', '&#10;')

function escaped(text: string): string {
  return (
    text
      .replaceAll('&', '&amp;')
      .replaceAll('<', '&lt;')
      .replaceAll('>', '&gt;')
      .replaceAll('"', '&quot;')
      // XML 1.0 has no way to write these.
      .replaceAll(/[^\t\n\r -\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/gu, '\uFFFD')
  )
}
