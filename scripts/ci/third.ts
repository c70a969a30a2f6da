/** Third: CI runs a third of the slow checks, a different one each day. */

const DAY_MS = 86_400_000

/** The arguments, with the number of the day added to a `--third` that has no number. */
export function withThird(args: readonly string[], now: Date = new Date()): string[] {
  const day = Math.floor(now.getTime() / DAY_MS)
  return args.flatMap((arg, index) => {
    const bare = arg === '--third' && !/^\d+$/.test(args[index + 1] ?? '')
    return bare ? [arg, String(day % 3)] : [arg]
  })
}
