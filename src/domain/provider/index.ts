/**
 * Providers of APIs: their promises about keys, the keys that they accept, and the meaning of their answers. Data and
 * pure functions.
 *
 * @module
 */

export { answerOf, readBodyOf } from './answer-in-error.ts'
export { type AnswerHeaders, type Classified, classifyAnswer, type ProviderAnswer } from './classify-answer.ts'
export { classifyFailure } from './classify-thrown-error.ts'
export { KEY_FITS, providerKey } from './key.ts'
export {
  type AnswerKind,
  type AnswerRule,
  checkProfile,
  isAnswerKind,
  KEY_LENGTH_MIN,
  KEY_LIFETIME_ASSUMED_MS,
  type KeyCharset,
  type KeyPlace,
  keyLifetimeOf,
  type LookUp,
  type ProviderProfile,
} from './profile.ts'
export { type ProviderName, providers } from './profiles.ts'
