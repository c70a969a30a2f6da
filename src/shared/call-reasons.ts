/**
 * The stored reasons of an operation whose call was given up, or may have been billed without a result. A later attempt reads them in
 * the history. They have no words of a provider, so they are never encrypted.
 *
 * @module
 */

const GIVEN_UP = /^(?:compensating: )?gave up the call "([\w.:/-]+)"(?: after HTTP \d+)?/
const PAID =
  /^(?:compensating: )?attempt (\d+) of \d+ of the call "([\w.:/-]+)"(?: timed out| got no response| failed after a 2xx)?/

export interface PaidAttempts {
  readonly name: string
  readonly count: number
  readonly end: 'timed out' | 'got no response' | 'failed after a 2xx'
}

/** @param last - The code of the last attempt's failure. */
export function givenUpReason(name: string, last = ''): string {
  return `gave up the call "${name}"${/^HTTP \d+$/.test(last) ? ` after ${last}` : ''}`
}

export function givenUpCallIn(reason: string | null | undefined): string | undefined {
  return GIVEN_UP.exec(reason ?? '')?.[1]
}

export function paidReason({ name, count, end }: PaidAttempts, max: number): string {
  return `attempt ${count} of ${max} of the call "${name}" ${end}`
}

/** Undefined unless the reason counts the attempts of this call. */
export function paidCountIn(reason: string | null, name: string): number | undefined {
  const [, count, call] = PAID.exec(reason ?? '') ?? []
  return call === name ? Number(count) : undefined
}

/** Such a reason without the place of its error; undefined for another reason. */
export function bareCallReason(reason: string | null): string | undefined {
  return (GIVEN_UP.exec(reason ?? '') ?? PAID.exec(reason ?? ''))?.[0]
}
