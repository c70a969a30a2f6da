/**
 * Secrets of a form: passwords, one-time codes and card data, recognised by the usual names of their fields.
 *
 * A name decides by its last word, because `reset_password_token` and `pin_id` are hidden fields that a person could not
 * enter again.
 *
 * @module
 */

import type { FormEntry } from './form-entries.ts'

/** Words at the end that do not change what the field holds, as in `password_new` or `password[first]`. */
const QUALIFIERS =
  /(?: (?:new|old|current|confirm(?:ation|ed)?|again|repeat(?:ed)?|retype|verify|verification|check|first|second|plain|value|input|field))+$/
/** These are secrets at the end of any word too. They are compared without separators. */
const LONG =
  /(?:passw(?:or)?[dt]|pass(?:phrase|code)|pwd|cv[cv]|cccsc|(?:security|card|cc|cv[cv]|verification|onetime|recovery|backup|mfa|2fa|twofactor)code|(?:card|cc)(?:number|num|no|nr|verification)|creditcard)(?:confirm(?:ation)?|again|repeat|new|old)?$/
/** These end other words too (`bypass`, `japan`). */
const SHORT = /(?:^| )(?:new|old|current|confirm|user|card|cc)?(?:pass|pw|pin|[th]?otp|pan|cvn|csc|ssn)(?: ?code)?$/
/** No secret, but an empty field or a checkbox such as `show_password`. */
const SWITCH = /^(?:|0|1|on|yes|true|false)$/
/** Bounds the work for a name that a caller has made long. */
const NAME_END = 100

export function isSecret(entry: FormEntry): boolean {
  if (entry.kind === 'file') return false
  const end = entry.name.slice(-NAME_END).replaceAll(/([a-z])([A-Z])/g, '$1 $2')
  const words = (end.toLowerCase().match(/2fa|[a-z]+/g) ?? []).join(' ')
  const named = (name: string) => SHORT.test(name) || LONG.test(name.replaceAll(' ', ''))
  return (named(words) || named(words.replace(QUALIFIERS, ''))) && !SWITCH.test(entry.value.toString())
}
