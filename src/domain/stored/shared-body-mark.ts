/**
 * Shared body mark: the start of the transport of a waiting message whose body is shared.
 *
 * It has the form of a text that is encrypted with the key `needs-0.7.0`, but no such key exists (schema/formats.md).
 *
 * @module
 */

export const SHARED_BODY_MARK = 'encrypted:AQtuZWVkcy0wLjcuMA==:'

export function withoutMark(transport: string): string {
  return transport.startsWith(SHARED_BODY_MARK) ? transport.slice(SHARED_BODY_MARK.length) : transport
}
