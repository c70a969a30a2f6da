/**
 * Redrive reason: a bulk act recognises its own redrives by it.
 *
 * @module
 */

/** Finds a redrive with this reason in the history of a consumer's message. */
export function isRedriveFor(reason: string): (event: object) => boolean {
  return (event) => Reflect.get(event, 'event') === 'redriven' && Reflect.get(event, 'reason') === reason
}
