/**
 * Enter world: replaces the globals for one run, so that the application meets the run's clock and network.
 *
 * @module
 */

import { standIn, type Working } from '../../src/domain/lifecycle/work.ts'
import { exploration } from '../../src/shared/background-checks-allowed.ts'
import type { World } from './driver.ts'
import type { Call } from './network.ts'
import type { ExploreProvider } from './options.ts'
import { replace } from './replace.ts'
import { NoVerdict } from './result.ts'

interface WorldHost {
  readonly printsWarnings: boolean
  readonly providers: () => readonly ExploreProvider[]
  readonly called: (call: Call) => void
  readonly fail: (problem: NoVerdict) => void
}

/** The application's `once.work()`. Its own worker would run jobs at moments that no schedule names. */
const NOT_WORKING: Working = {
  [Symbol.asyncDispose]: async () => {},
  drain: async () => {},
  stop: async () => {},
  health: () => ({ state: 'idle', running: 0, lastAnswerAgeMs: null }),
}

/** @returns the function that puts the globals back. */
export function enterWorld({ clock, network }: World, host: WorldHost): () => void {
  const restores = [
    ...clock.install(),
    replace(exploration, 'isRunning', true),
    replace(standIn, 'working', NOT_WORKING),
    ...network.install({
      isOutside: () => clock.isReal,
      providers: host.providers,
      called: host.called,
      refused: (address) => host.fail(new NoVerdict(refusalOf(address), { place: network.place() })),
    }),
    ...(host.printsWarnings ? [] : [withoutWarnings()]),
  ]
  return () => {
    for (const restore of restores) restore()
  }
}

function refusalOf(address: string): string {
  const cure =
    'Give its client the `url` of `provider`, and its store the `pool`. MongoDB and other stores cannot be explored.'
  return `The application has tried to reach ${address}, which is not its provider. ${cure}`
}

/** Each fault would print its warning in every schedule. */
function withoutWarnings() {
  const { error } = console
  return replace(console, 'error', (...given: unknown[]) => {
    if (typeof given[0] !== 'string' || !given[0].startsWith('effectively-once: ')) error.apply(console, given)
  })
}
