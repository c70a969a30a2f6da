/**
 * The entries of the quarantine, on single documents.
 *
 * An operator's act is first written into its entry, then audited, then carried out; the entry goes last. So a crash
 * leaves the entry in the list, and no act takes effect without its audit row. (I16)
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { pause } from '../../../shared/waiting.ts'
import { contended, type HeldMessages, TURNS_MAX } from './chunked-message-storage.ts'
import type { HoldingDocuments, Read } from './compare-and-set-interface.ts'
import type { BegunAct, Content, QuarantineDocument } from './documents.ts'

export type WholeEntry = Read<QuarantineDocument> & Content
type NewEntry = Omit<QuarantineDocument, 'id' | 'act'> & Content

/** Ids of this length sort the same as numbers and as texts. */
export const ID_DIGITS = 16

/** A begun act whose entry has not changed for this long counts as abandoned. */
const ABANDONED_MS = 5_000
const LOOK_MS = 50

export class QuarantineEntries {
  readonly #documents: HoldingDocuments
  readonly #messages: HeldMessages

  constructor(documents: HoldingDocuments, messages: HeldMessages) {
    this.#documents = documents
    this.#messages = messages
  }

  /**
   * Adds an entry. An entry of the same message gets the members `ofTwin` instead, unless that is undefined.
   * It is written even if nothing changes, because the caller then drops its own copy.
   */
  async add(entry: NewEntry, ofTwin: Partial<QuarantineDocument> | undefined): Promise<void> {
    for (let turn = 0; turn < TURNS_MAX; turn += 1) {
      if (ofTwin !== undefined && (await this.changeTwin(entry, ofTwin))) return
      const id = String(this.#messages.stamp(entry.quarantinedAtMs)).padStart(ID_DIGITS, '0')
      if ((await this.#messages.create('quarantine', [{ ...entry, id, act: null }])) === 1) return
    }
    throw contended()
  }

  /** False if the quarantine has no entry of this message. */
  async changeTwin(
    { markId, fingerprint }: Pick<QuarantineDocument, 'markId' | 'fingerprint'>,
    members: Partial<QuarantineDocument>,
  ): Promise<boolean> {
    for (let turn = 0; turn < TURNS_MAX; turn += 1) {
      const [twin] = await this.#documents.quarantined({ markId, fingerprint, limit: 1 })
      if (twin === undefined) return false
      if (await this.#documents.patch('quarantine', twin.id, twin.version, { markId, ...members })) return true
    }
    throw contended()
  }

  /**
   * Writes the act into the entry and audits it. An equal act that has begun is continued. Undefined: the entry has changed.
   *
   * @param isAlone - First waits for the process of a begun act, which may still be alive.
   */
  async begin(entry: WholeEntry, wanted: Omit<BegunAct, 'id'>, isAlone = false): Promise<BegunAct | undefined> {
    const { name, actor, reason, override } = wanted
    const { act: begun } = entry
    // Two processes that continue one redrive would each store its row, if the first row has left in between.
    for (let waitedMs = 0; isAlone && begun !== null && waitedMs < ABANDONED_MS; waitedMs += LOOK_MS) {
      await pause(LOOK_MS)
      if ((await this.#documents.get('quarantine', entry.id))?.version !== entry.version) return undefined
    }
    const isSame =
      begun?.name === name && begun.actor === actor && begun.reason === reason && begun.override === override
    const act = isSame ? begun : { id: randomUUID(), name, actor, reason, override }
    if ((isAlone || !isSame) && !(await this.#documents.patch('quarantine', entry.id, entry.version, { act })))
      return undefined
    await this.#documents.audit(act, entry)
    return act
  }

  /** Removes the entry. False: another process has done so, another act has begun, or the message has come back. */
  async end(id: string, act: BegunAct): Promise<boolean> {
    for (let turn = 0; turn < TURNS_MAX; turn += 1) {
      const entry = await this.#documents.get('quarantine', id)
      if (entry?.act?.id !== act.id) return false
      if (await this.#messages.remove('quarantine', entry)) return true
    }
    throw contended()
  }
}
