/**
 * Shareable: removes the paths of this machine and the passwords of URLs from the text of a page.
 *
 * Stack traces, error messages and answers of a handler hold both, and a page is sent to other people.
 *
 * @module
 */

import { stripVTControlCharacters } from 'node:util'
import { withoutPasswords } from '../../passwords.ts'

/** An absolute path. One after a method is the target of a request. */
const PATH =
  /(?:file:\/\/\/?|(?<![\w./\\<-]|\b(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) )(?=\/(?!\/)|[A-Z]:\\))([^\s"'()<>&,]+)/g
/** Other paths may be routes, which an answer or a log line can name. */
const ON_DISK =
  /^(?:[A-Z]:\\|\/(?:home|Users|root|tmp|var|usr|opt|etc|srv|mnt|private|builds|work\w*)\/)|\/node_modules\/|\.[cm]?[jt]sx?(?::\d+)*:?$/

/** @param folders - Absolute. A path in one of them becomes relative to it; any other keeps only its last part. */
export function shareable(text: string, folders: readonly string[]): string {
  const plain = stripVTControlCharacters(text).replaceAll(/[^\P{Cc}\n\t]|\p{Bidi_Control}/gu, '')
  // A folder of one level, such as /app, may also be the start of a route.
  const deep = folders.filter((folder) => folder.split(/[/\\]/).length > 2)
  const relative = deep.reduce(
    (rest, folder) => rest.replaceAll(`file://${encodeURI(folder)}/`, '').replaceAll(`${folder}/`, ''),
    withoutPasswords(plain),
  )
  return relative.replaceAll(PATH, (whole: string, path: string) => {
    if (whole === path && !ON_DISK.test(path) && !deep.includes(path)) return whole
    return `…/${/node_modules[/\\].*/.exec(path)?.[0] ?? path.split(/[/\\]/).at(-1)}`
  })
}
