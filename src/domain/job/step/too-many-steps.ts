/**
 * Too many steps: the one mistake of a handler that neither a retry nor a rollback can mend, because the stored steps stay.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'

export class TooManySteps extends TypeError {
  constructor(max: number) {
    super(
      `an operation has at most ${max} steps. Let it end here, and start another job for the rest or for each period`,
    )
    inOwnWords(this)
  }
}
