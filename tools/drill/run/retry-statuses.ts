/**
 * Retry statuses: the answers after which the drill and the probe send a request again, as a careful client does.
 *
 * @module
 */

const AGAIN = new Set([408, 409, 423, 425, 429])

export const isRetryStatus = (status: number): boolean => status >= 500 || AGAIN.has(status)
