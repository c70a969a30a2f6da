/**
 * Story: what has happened in one run, with one line for each attempt, outside event and fault.
 *
 * @module
 */

import { age } from '../../src/admin/age-text.ts'

export interface Line {
  text: string
  /** The time that has passed before it. */
  readonly afterMs: number
}

const LINES_MAX = 24

export class Story {
  /** In quotes. */
  lastStep = 'the start'
  readonly #lines: Line[] = []
  /** The job whose steps the last line lists. */
  #open: string | undefined
  #passedMs = 0

  pass(ms: number): void {
    this.#passedMs += ms
  }

  tell(text: string): Line {
    const line = { text, afterMs: this.#passedMs }
    this.#lines.push(line)
    this.#open = undefined
    this.#passedMs = 0
    return line
  }

  /** An answer that has come after other things gets a line of its own. */
  answer(line: Line, name: string, answer: string): void {
    if (this.#lines.at(-1) === line) line.text += `: ${answer}`
    else this.tell(`${name} ends: ${answer}`)
  }

  /** Takes back the last line. */
  untell(): void {
    this.#passedMs += this.#lines.pop()?.afterMs ?? 0
  }

  fault(text: string): void {
    this.tell(`! ${text}`)
  }

  step(job: string, name: string, note?: string): void {
    this.lastStep = `"${name}"`
    this.#add(job, ', ', note === undefined ? name : `${name} (${note})`)
  }

  end(job: string, result: string): void {
    this.#add(job, '; ', result)
    this.#open = undefined
  }

  /** Equal lines in a row are counted, and the middle of a long story is cut. */
  lines(): string[] {
    const runs: (Line & { count: number })[] = []
    for (const line of this.#lines) {
      const last = runs.at(-1)
      if (last?.text === line.text) last.count += 1
      else runs.push({ ...line, count: 1 })
    }
    const lines = runs.map(({ text, afterMs, count }) => {
      const counted = count > 1 ? `${text} (${count} times)` : text
      return afterMs < 1_000 ? counted : counted.replace(/^(! )?/, `$1${age(afterMs)} later, `)
    })
    const cut = lines.length - LINES_MAX
    return cut > 1 ? lines.toSpliced(LINES_MAX / 2, cut, `(${cut} more lines)`) : lines
  }

  #add(job: string, separator: string, text: string): void {
    const last = this.#lines.at(-1)
    if (last !== undefined && this.#open === job) last.text += separator + text
    else this.tell(`${job}: ${text}`)
    this.#open = job
  }
}
