import { type Classified, classifyAnswer, classifyFailure } from '../../../src/domain/provider/index.ts'
import type { FakeProvider } from '../../../tools/testing/provider/index.ts'

export interface AttemptResult {
  /** The meaning of the answer, or of its absence, by the provider's profile. */
  readonly classified: Classified
  readonly body: unknown
}

export interface Charge {
  readonly reference: string
  readonly key?: string | undefined
  readonly amount?: number | undefined
  readonly decline?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

/** One attempt with fetch, classified. An answer that never comes needs a signal. */
export async function attempt(provider: Pick<FakeProvider, 'url' | 'profile'>, charge: Charge): Promise<AttemptResult> {
  const { reference, key, amount = 700, decline, signal } = charge
  try {
    const response = await fetch(`${provider.url}/charges`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...(key === undefined ? {} : { 'Idempotency-Key': key }) },
      body: JSON.stringify({ amount, reference, ...(decline === undefined ? {} : { decline }) }),
      ...(signal === undefined ? {} : { signal }),
    })
    const text = await response.text()
    const answer = { status: response.status, headers: response.headers, body: text }
    return { classified: classifyAnswer(provider.profile, answer), body: JSON.parse(text) as unknown }
  } catch (error) {
    return { classified: classifyFailure(provider.profile, error), body: undefined }
  }
}

export async function lookUp(provider: Pick<FakeProvider, 'url'>, query: string): Promise<Response> {
  return fetch(`${provider.url}/charges${query}`)
}
