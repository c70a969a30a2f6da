/**
 * Duplicate id check: whether another effect of the same name already has the `id` of a result, as when a person copies the wrong charge.
 *
 * No index covers results, and encrypted ones are opened here, so the search has bounds. It says what lay beyond them.
 *
 * @module
 */

import type { FoundResults } from '../../contracts/store/admin/repair-evidence.ts'
import { evidenceOf, idInResult } from '../../domain/effect/repair-evidence.ts'
import { stepPlace } from '../../domain/job/encryption/encrypted.ts'
import { knownKeyRings } from '../../domain/job/encryption/known-key-rings.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { decryptText, isEncrypted, opens } from '../../encryption/text.ts'
import { shellWord } from '../../shared/shell-word.ts'
import type { Objection } from './call-evidence.ts'

const EFFECTS_MAX = 100_000
const RESULTS_MAX = 5_000
export const RESULT_CHARS_MAX = 16_384

export interface Compared {
  readonly objections: readonly Objection[]
  readonly notCompared: readonly string[]
}

/** @param result - In its stored form, not encrypted. */
export async function compareId<Tx>(
  engine: Engine<Tx>,
  own: string,
  name: string,
  result: string | null,
): Promise<Compared> {
  const wanted = idInResult(result)
  if (wanted === undefined) return lacking('The result has no member `id`, so it was not compared with other results.')
  const store = await engine.store.evidence?.()
  if (store === undefined) return lacking('This store cannot search results, so the `id` was not compared with others.')
  const texts = [`"id":${JSON.stringify(wanted)}`, `"id":${JSON.stringify(wanted).slice(1, -1)}`] as const
  const bounds = { effectsMax: EFFECTS_MAX, limit: RESULTS_MAX, charsMax: RESULT_CHARS_MAX }
  const { results, searched } = await store.results({ name, texts, ...bounds })
  const others = results
    .filter(({ id }) => id !== own)
    .map((one) => ({ id: one.id, text: plainText(engine, name, one) }))
  for (const twin of others.filter(({ text }) => text !== undefined && idInResult(text) === wanted)) {
    // A step keeps the result of a proof that the provider has contradicted.
    const step = (await engine.store.jobs.steps(twin.id)).find((one) => one.name === name)
    if (step !== undefined && evidenceOf(step).isContradicted === true) continue
    const message = `The ${shellWord(name)} of operation ${twin.id} already has a result with this id. Look up the provider key of this call instead.`
    return { objections: [{ code: 'id-in-use', message }], notCompared: [] }
  }
  const unread = others.filter(({ text }) => text === undefined).length
  const gaps = [
    unread > 0 && `${unread} that are too large, or encrypted with a key that this process lacks (see --config)`,
    results.length >= RESULTS_MAX && `those before the newest ${RESULTS_MAX} that had to be opened`,
    searched >= EFFECTS_MAX && `those before the newest ${EFFECTS_MAX} calls`,
  ]
  return lacking(
    ...gaps.flatMap((gap) => (gap === false ? [] : `The \`id\` was not compared with some results: ${gap}.`)),
  )
}

function lacking(...notCompared: string[]): Compared {
  return { objections: [], notCompared }
}

/** Undefined if it cannot be read. */
export function plainText<Tx>(
  engine: Engine<Tx>,
  name: string,
  { id, result }: Pick<FoundResults['results'][number], 'id' | 'result'>,
  part: 'result' | 'facts' = 'result',
): string | null | undefined {
  if (!isEncrypted(result)) return result ?? undefined
  const place = stepPlace(part, id, name)
  const ring = [engine.ring, ...knownKeyRings(engine)].find((one) => one !== undefined && opens(result, place, one))
  return ring && decryptText(result, place, ring)
}
