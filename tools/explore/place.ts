/**
 * Place: the line of the user's code from which a step, a statement or a call has come.
 *
 * @module
 */

import { relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isError } from '../../src/shared/unknown-values.ts'

/** Gives `file:line`. A stack is only turned into text for a report, because that is slow. */
export type Place = () => string | undefined

/** An ORM or an SDK lies between the user's line and ours. */
const FRAMES_MAX = 40
const FRAME = /^\s+at (?:async )?(?:.*? \()?(.+?)(?:\?[^:]*)?:(\d+):\d+\)?$/
const OF_OTHERS = /^node:|\/node_modules\//
const OWN_FOLDERS = /\/(dist|tools)\/(?!.*\/(dist|tools)\/).*$/

export const NOWHERE: Place = () => undefined

export function here(): Place {
  const limit = Error.stackTraceLimit
  Error.stackTraceLimit = FRAMES_MAX
  const holder = new Error()
  Error.stackTraceLimit = limit
  return () => placeOfError(holder)
}

export function placeOfError(error: unknown): string | undefined {
  // A linked package does not lie in `node_modules`.
  const root = framesOf(new Error())[0]?.file.replace(OWN_FOLDERS, '')
  const isOurs = (file: string) => ['dist', 'src', 'tools'].some((folder) => file.startsWith(`${root}/${folder}/`))
  const frame = framesOf(error).find(({ file }) => !OF_OTHERS.test(file) && !isOurs(file))
  if (frame === undefined) return undefined
  const short = relative(process.cwd(), frame.file)
  return `${short.startsWith('..') ? frame.file : short}:${frame.line}`
}

function framesOf(error: unknown): { readonly file: string; readonly line: string }[] {
  const lines = isError(error) ? (error.stack?.split('\n') ?? []) : []
  return lines.flatMap((text) => {
    const [, file, line] = FRAME.exec(text) ?? []
    if (file === undefined || line === undefined) return []
    return { file: (file.startsWith('file:') ? fileURLToPath(file) : file).replaceAll('\\', '/'), line }
  })
}
