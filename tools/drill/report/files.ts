/**
 * Files: writes the page, the certificate and the JUnit file of a drill.
 *
 * Everything is synchronous, because the last write happens in a signal handler, and another handler may end the
 * process right after it. Files are replaced by a rename, so that a reader or a SIGKILL never meets half a file.
 *
 * @module
 */

import { createHash } from 'node:crypto'
import { lstatSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import type { DrillResult } from '../result.ts'
import { type Certificate, certificate, fileOf } from './certificate.ts'
import { html } from './html.ts'
import { junit } from './junit.ts'

export const REPORTS_FOLDER = 'drill-reports'

export type ReportKind = 'html' | 'certificate' | 'junit'
export type ReportPaths = Readonly<Record<ReportKind, string>>

const ENDINGS: ReportPaths = { html: '.html', certificate: '.json', junit: '.xml' }
export const REPORT_KINDS: readonly ReportKind[] = ['html', 'certificate', 'junit']
const NAME_CHARS = 50

/** @param cwd - The folder to which the paths in tokens are relative. */
export function reportText(kind: ReportKind, result: DrillResult, cwd: string): string {
  if (kind === 'html') return html(result, cwd)
  return kind === 'junit' ? junit(result, cwd) : `${JSON.stringify(certificate(result, cwd), null, 2)}\n`
}

/**
 * Writes all reports of a drill into a folder, in place of the earlier ones of the same drill file.
 *
 * @param folder - Relative to `cwd`. If it is new or empty, it gets a `.gitignore` that ignores everything in it.
 * @returns The absolute paths of the files.
 * @throws {Error} The folder cannot be written.
 */
export function writeReports(
  result: DrillResult,
  folder: string = REPORTS_FOLDER,
  cwd: string = process.cwd(),
): ReportPaths {
  const place = resolve(cwd, folder)
  mkdirSync(place, { recursive: true })
  const present = readdirSync(place)
  if (present.length === 0) writeFileSync(join(place, '.gitignore'), '*\n')
  const file = fileOf(result, cwd)
  const earlier = present.flatMap((name) => earlierReport(place, name, file))
  const stems = earlier.map(({ stem }) => stem)
  // The name of a drill is known only after its file has loaded, and an error before that must replace its reports.
  const name = (result.codeHash === '' ? earlier[0]?.drill : undefined) ?? result.name
  const stem = stemOf(name, file, present, stems)
  const paths = pathsOf(place, stem)
  // The certificate first, because it marks the other two as reports of this drill file.
  for (const kind of ['certificate', 'junit', 'html'] as const) {
    replaceFile(paths[kind], reportText(kind, { ...result, name }, cwd))
  }
  for (const other of stems.filter((one) => one !== stem)) {
    for (const path of Object.values(pathsOf(place, other))) rmSync(path, { force: true })
  }
  return paths
}

/** A name that no other drill or file in the folder has. */
function stemOf(name: string, file: string, present: readonly string[], own: readonly string[]): string {
  const [plain, suffixed] = stemsOf(name, file)
  if (own.includes(suffixed)) return suffixed
  const names = Object.values(ENDINGS).map((ending) => `${plain}${ending}`.toLowerCase())
  return own.includes(plain) || !present.some((one) => names.includes(one.toLowerCase())) ? plain : suffixed
}

/** The letters and digits of a drill's name, without and with a suffix for its file. */
function stemsOf(name: string, file: string): readonly [plain: string, suffixed: string] {
  const words = name.match(/[\p{L}\p{N}_]+/gu) ?? ['drill']
  const plain = Array.from(words.join('-')).slice(0, NAME_CHARS).join('')
  return [plain, `${plain}-${createHash('sha256').update(file).digest('hex').slice(0, 8)}`]
}

const pathsOf = (place: string, stem: string): ReportPaths => ({
  html: join(place, stem + ENDINGS.html),
  certificate: join(place, stem + ENDINGS.certificate),
  junit: join(place, stem + ENDINGS.junit),
})

/** Empty unless `name` is a certificate that was written here for this drill file. A renamed copy is the user's. */
function earlierReport(place: string, name: string, file: string): readonly { stem: string; drill: string }[] {
  if (!name.endsWith(ENDINGS.certificate)) return []
  const stem = name.slice(0, -ENDINGS.certificate.length)
  try {
    const { drill, file: its } = JSON.parse(readFileSync(join(place, name), 'utf8')) as Certificate
    return its === file && stemsOf(drill, file).includes(stem) ? [{ stem, drill }] : []
  } catch {
    return []
  }
}

/** False for a link, a pipe or a device such as /dev/stdout, which a rename would destroy. */
export function isReplaceable(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isFile() ?? true
}

export function replaceFile(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true })
  if (!isReplaceable(path)) return writeFileSync(path, text)
  const temporary = `${path}.${process.pid}.tmp`
  try {
    writeFileSync(temporary, text)
    renameSync(temporary, path)
  } catch (error) {
    rmSync(temporary, { force: true })
    // A file that is mounted into a container, or lies in a read-only folder, can only be written in place.
    if (!['EBUSY', 'EACCES', 'EPERM', 'EROFS'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    writeFileSync(path, text)
  }
}
