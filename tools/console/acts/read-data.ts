/**
 * The audited reading of payloads and bodies.
 *
 * @module
 */

import type { ReadOptions } from '../../../src/admin/reading/audited.ts'
import type { Asking, Perform } from '../handler-types.ts'
import type { Acts, Revealed } from '../protocol.ts'
import { checkReason, checkShape, text } from './validate-input.ts'

export const operationData: Perform<'operationData'> = (asking, given) =>
  reveal(asking, given, async (by) => (await asking.admin.show({ id: given.id }, { ...by, data: true })) ?? null)

export const messageData: Perform<'messageData'> = (asking, { isEntry, ...given }) =>
  reveal(asking, given, async (by) => {
    const copies = await asking.admin.message({ id: given.id }, by)
    const entry = copies.find(({ entryId }) => entryId === given.id)
    const ofEntry = copies.filter((copy) => copy === entry || (copy.messageId ?? null) === entry?.messageId)
    const ofMessage = copies.filter((copy) => copy.messageId === given.id || !ofEntry.includes(copy))
    // The page of a message without an id has only the number of its entry.
    return isEntry === true || ofMessage.length === 0 ? ofEntry : ofMessage
  })

async function reveal<Data>(
  { person }: Asking,
  given: Acts['operationData']['given'],
  read: (by: ReadOptions) => Promise<Data>,
): Promise<Revealed<Data>> {
  checkShape('Reading', given, { id: text, reason: text })
  checkReason(given.reason)
  let notice: string | undefined
  const data = await read({ actor: person.name, reason: given.reason, onNotice: ({ message }) => (notice = message) })
  return { data, notice }
}
