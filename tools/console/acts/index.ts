/**
 * Acts: the answers of the console that follow one story, and that put it right.
 *
 * @module
 */

import type { Perform, Read, Run } from '../handler-types.ts'
import type { Acts } from '../protocol.ts'
import { oncePerTicket } from './act.ts'
import { audit } from './audit.ts'
import { bulk, stop } from './bulk.ts'
import { preview } from './preview.ts'
import { messageData, operationData } from './read-data.ts'
import { story } from './story.ts'

export const actReads: { readonly story: Read<'story'>; readonly audit: Read<'audit'> } = { story, audit }

/** Each console calls it once, because `act` remembers its tickets. */
export function performers(): { readonly [Name in keyof Acts]: Perform<Name> } {
  return { operationData, messageData, preview, stop, act: oncePerTicket() }
}

export const runs: { readonly bulk: Run<'bulk'> } = { bulk }
