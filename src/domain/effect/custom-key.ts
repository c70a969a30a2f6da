/**
 * Custom key: a key that the application chooses for an effect, such as `invoice:8812`. (R16)
 *
 * Other systems may send the same key to the provider, so it is never hashed or shortened to make it fit.
 *
 * @module
 */

import { describe } from '../../shared/options.ts'
import { KEY_FITS, providerKey } from '../provider/key.ts'
import type { KeyCharset, ProviderProfile } from '../provider/profile.ts'

const CHARACTERS: Readonly<Record<KeyCharset, string>> = {
  'visible-ascii': 'visible ASCII characters, without spaces',
  bare: 'visible ASCII characters, without spaces, quotes, commas, semicolons and backslashes',
  token: 'ASCII letters, digits, - and _',
  uuid: 'a UUID in lower case',
}

/** The text of a missing value in a template: `invoice:${invoice.id}`. All such invoices would share one charge. */
const MISSING = /(?<![A-Za-z\d])(?:undefined(?![A-Za-z\d])|(?:null|NaN)$)/

/** @throws {TypeError} The provider would refuse or cut the key. The message does not quote it. */
export function checkedCustomKey(where: string, key: unknown, { name, key: limits }: ProviderProfile): string {
  if (typeof key !== 'string' || key === '') {
    throw new TypeError(`${where} key takes non-empty text, got ${key === '' ? 'an empty one' : describe(key)}`)
  }
  if (key.length > limits.lengthMax) {
    throw new TypeError(`${where} key has ${key.length} characters, but ${name} takes at most ${limits.lengthMax}`)
  }
  if (!KEY_FITS[limits.charset].test(key)) {
    throw new TypeError(`${where} key does not fit: ${name} takes only ${CHARACTERS[limits.charset]}`)
  }
  if (MISSING.test(key)) {
    throw new TypeError(`${where} key contains undefined, null or NaN; correct the code that makes the key`)
  }
  return key
}

/** The key after one for which the provider only repeats a stored failure. Every operation with that key gets the same one. */
export function keyAfterFailure(key: string, profile: ProviderProfile): string {
  return providerKey(`${key}-after-failure`, profile)
}
