/**
 * The sentences of acts on work that a provider has refused.
 *
 * @module
 */

export const MAY_HAVE_PAID = 'The customer may have paid, or been paid, in another way since the refusal.'
export const NEW_RUN =
  'A worker runs the job from its start, with a new id and new provider keys. The key of the job keeps its first outcome.'
export const SENT_AGAIN = 'The refused call is sent again, with a new provider key.'
export const NOT_SENT_AGAIN =
  'A proof has contradicted the refusal, so the call is not sent while it is listed, and a refund never again. If the operation parks again, cancel it.'
export const OWN_KEY_STAYS = 'A provider key that your code chose stays, so the provider may repeat its refusal.'
export const SKIPPED =
  'Of these, it skips jobs that are half done or erased, and those whose rejection a caller could read.'
export const LEFT_OUT = "Operations whose call a provider has refused need --refused (`cause: 'refused'`) and a kind."
export const CLOSED = 'The refused job leaves the list, and cannot run again afterwards. This cannot be undone.'

/** By the answers that a bulk act counts. */
export const NOT_RERUN = {
  read: 'A caller could read its rejection, and may have acted on it. Check that, then redrive it by its id.',
  halfDone:
    'A new run would repeat steps that have taken effect, or lack what its compensation has given back. That compensation may have refunded already, so look at its steps. Settle the rest by hand, then close the job with `account`.',
  erased: 'Its payload is erased, so it cannot run again. Close the job with `account`.',
  outdated: 'Its key has a newer run, so it cannot run again. Close the job with `account`.',
} as const
