/** A person who guesses the results of open calls during the faults. The check by `reconcile` must catch each wrong guess. */
import { createOnce, found, type LiveOnce, notApplied } from '../../../src/index.ts'
import type { MemoryTx } from '../../../tools/memory/store/index.ts'
import { KEYS, type World } from './application.ts'
import type { Network } from './network.ts'

const ACT = { actor: 'person', reason: 'a guess' }

export class Person {
  readonly #world: World
  readonly #network: Network
  readonly #admin: LiveOnce<MemoryTx>['admin']
  #redrives = 0

  constructor(world: World, network: Network) {
    const { store, played } = world
    this.#world = world
    this.#network = network
    this.#admin = createOnce({ store, quiet: true, ...(played.encryption && { encryption: KEYS }) }).admin
  }

  /** Gives each open call one wrong proof, and a right one after its contradiction. Returns whether a call needs the person. */
  async prove(): Promise<boolean> {
    const { store, played, history, guessed } = this.#world
    if (played.jobs?.delivery !== 'reconciled') return false
    const jobs = await store.jobs.list({ states: ['unknown'], limit: 1_000 })
    for (const { id, unknownEffects } of jobs) {
      const isGuess = !guessed.has(id)
      const isApplied = history.calls.some(({ key }) => key === unknownEffects[0]?.providerKey)
      const proof = isApplied === isGuess ? notApplied() : found(true)
      const answer = await this.#admin.resolve({ id, effect: 'charge' }, proof, { ...ACT, checkEvidence: true })
      if (answer !== 'resolved') continue
      this.#network.note(`the person ${isGuess ? 'guesses' : 'proves'} ${proof.kind}`)
      guessed.add(id)
      // Ends the wait for an undo.
      await this.#admin.redrive({ id }, ACT)
    }
    return jobs.length > 0
  }

  /** Each try has a reason of its own, because a filter redrives a message once for each reason. */
  async redriveInbox(): Promise<void> {
    await this.#admin.bulk('redrive', { of: 'inbox' }, { ...ACT, reason: `try ${++this.#redrives}` })
  }
}
