/** At its time limit `vi.waitFor` throws the last error of its callback, which would look like a failed assertion. */
import { vi } from 'vitest'

const { waitFor } = vi
vi.waitFor = (callback, options) =>
  waitFor(callback, options).catch((cause: unknown) => {
    throw new Error('Timed out in waitFor', { cause })
  })
