/** A file with one JSON document in each line. A body in pieces has megabytes of zeros, so their base64 is written as `<A*COUNT>`. */

export function joinLines(lines: readonly string[]): string {
  return `${lines.join('\n')}\n`.replaceAll(/A+/g, (run) => (run.length < 1_000 ? run : `<A*${run.length}>`))
}

export function splitLines(text: string): string[] {
  return text
    .replaceAll(/<A\*(\d+)>/g, (_, count) => 'A'.repeat(Number(count)))
    .trimEnd()
    .split('\n')
}
