/** Third: CI runs a third of what takes long, and each day another one. */

const DAY_MS = 86_400_000

/** The words of a command line, in which `--third` without a number has got the one of the day. */
export function withThird(args: readonly string[], now: Date = new Date()): string[] {
  const day = Math.floor(now.getTime() / DAY_MS)
  return args.flatMap((arg, index) => {
    const bare = arg === '--third' && !/^\d+$/.test(args[index + 1] ?? '')
    return bare ? [arg, String(day % 3)] : [arg]
  })
}
