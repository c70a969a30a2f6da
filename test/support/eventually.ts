import { pause } from '../../src/shared/waiting.ts'

/** Polls until the condition holds; fails after `timeoutMs`. */
export async function eventually(
  what: string,
  holds: () => boolean | Promise<boolean>,
  timeoutMs: number = 60_000,
): Promise<void> {
  const began = performance.now()
  while (!(await holds())) {
    const waitedMs = performance.now() - began
    if (waitedMs > timeoutMs) throw new Error(`not within ${timeoutMs} ms: ${what}`)
    // A long wait leaves the processor to other tests.
    await pause(waitedMs < 1_000 ? 10 : 50)
  }
}
