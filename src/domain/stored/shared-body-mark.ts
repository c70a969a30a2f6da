/**
 * Shared body mark: the start of the transport of a waiting message whose body 0.6.0 cannot read.
 *
 * It is the head of a text that is encrypted with the key `needs-0.7.0`. So 0.6.0 leaves the message to another process, and
 * its `erase` fails instead of overlooking it.
 *
 * @module
 */

export const SHARED_BODY_MARK = 'encrypted:AQtuZWVkcy0wLjcuMA==:'

export function withoutMark(transport: string): string {
  return transport.startsWith(SHARED_BODY_MARK) ? transport.slice(SHARED_BODY_MARK.length) : transport
}
