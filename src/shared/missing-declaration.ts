/**
 * Missing declaration: the code leaves out a fact for which either guess could lose money.
 *
 * @module
 */

import { inOwnWords } from './error-name.ts'

/** It is thrown before anything depends on that fact. The operation is retried, and never parked, until a deploy declares it. */
export class MissingDeclaration extends TypeError {
  constructor(message: string) {
    super(message)
    inOwnWords(this)
  }
}
