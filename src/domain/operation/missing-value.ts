/**
 * Missing value: the text that a template makes of one, as in `user:${req.user.id}`. In a scope it lets different callers get each
 * other's results, and in a key it makes different intents one.
 *
 * @module
 */

import { AsyncLocalStorage } from 'node:async_hooks'
import { inOwnWords } from '../../shared/error-name.ts'
import { processWide } from '../../shared/process-wide.ts'

/** Only as a whole part of the text, because names have it too: `undefined.jpg`, `ann@undefined.io`. */
const UNDEFINED = /(?<![\p{L}\p{N}])undefined(?![\p{L}\p{N}.@])|\[object \w+\]/u

/**
 * Only at the end of a segment, because more names have them: `null-island`, `ann.null@example.org`. One random id in eight million
 * ends with `-NaN`, and its other capitals tell it from a template.
 */
const NULL = /(?<![A-Za-z\d])(?:null|NaN(?<![A-Z][\w-]*[-_]NaN))(?![^:/|,;#"])/

export type WeakKeys = 'report' | 'refuse' | 'allow'

/** @param text - A key, a part of a scope, or a scope as JSON. */
export function hasMissingValue(text: string): boolean {
  return hasUndefined(text) || NULL.test(text)
}

/** A workspace may be called `dev-null`. No option frees `undefined`, which would let all callers without an id share their results. */
export function isScopeMissing(scope: string, rule: WeakKeys): boolean {
  return rule === 'allow' ? hasUndefined(scope) : hasMissingValue(scope)
}

function hasUndefined(text: string): boolean {
  return UNDEFINED.test(text)
}

export const MISSING_VALUE = 'has a missing value, such as undefined or null'

export function missingInScope(): TypeError {
  return inOwnWords(
    new TypeError(
      `The scope ${MISSING_VALUE}, so different callers would share it. Correct the code that makes it. If a real name ends in null or NaN, set weakKeys: 'allow'`,
    ),
  )
}

const inherited = /* @__PURE__ */ processWide('missing value', () => new AsyncLocalStorage<true>())

/** Earlier releases stored jobs with a missing value. The jobs and operations that these start repeat it, and must not be refused. */
export function passingOn<T>(names: readonly string[], run: () => T): T {
  return names.some(hasMissingValue) ? inherited.run(true, run) : run()
}

export function isPassedOn(): boolean {
  return inherited.getStore() === true
}
