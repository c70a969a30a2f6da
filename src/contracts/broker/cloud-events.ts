/**
 * CloudEvents: the rules that the sending and the receiving side share.
 *
 * @module
 */

/** Of the headers in binary mode: AMQP has the first two, HTTP and NATS the third, Kafka the last. */
export const CLOUD_EVENT_PREFIXES = ['cloudEvents:', 'cloudEvents_', 'ce-', 'ce_'] as const

/** Whether `data` of a structured event is JSON itself. @see JSON Event Format 1.0.2, section 3.1.1. */
export function isJsonType(contentType: string): boolean {
  return /^[^;]*[/+]json\s*(?:;|$)/i.test(contentType)
}
