/** Runs before the steps that compile the examples of earlier releases. Without history they compile only the tracked programs. */
import { NEEDS_HISTORY, restoreExamples } from '../../test/support/frozen/examples.ts'

if (!restoreExamples()) console.log(`skipped in part: ${NEEDS_HISTORY}`)
