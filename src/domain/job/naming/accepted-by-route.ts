/**
 * Accepted by route: how to recognise a job that a route has started with `accept`. Its scope is the tenant and one more part.
 * Its key is random, so it stores the id of its request's record, by which `erase` finds it.
 *
 * @module
 */

const ACCEPTED = 'accepted job '
/** Its route has `authorizeReplay`. */
export const RESTRICTED = 'restricted job '
const FORMAT = 3

/** The last part of the job's scope. */
export function acceptedScopePart(kind: string, isRestricted: boolean): string {
  return (isRestricted ? RESTRICTED : ACCEPTED) + kind
}

export function isAcceptedJob(scopePart: string | undefined): boolean {
  return scopePart !== undefined && (scopePart.startsWith(ACCEPTED) || scopePart.startsWith(RESTRICTED))
}

/** Takes the place of the digests of the payload's members, which only a second start with the job's key would need. */
export function storedRequestId(id = ''): Uint8Array {
  return Buffer.concat([Buffer.of(FORMAT), Buffer.from(id)])
}

/** Empty if the request had no key; undefined if an earlier release has started the job. */
export function readRequestId(stored: Uint8Array | undefined): string | undefined {
  return stored?.[0] === FORMAT ? Buffer.from(stored.subarray(1)).toString() : undefined
}
