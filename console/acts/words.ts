/**
 * The names of acts on buttons and in titles.
 *
 * @module
 */

import type { Act } from '../../tools/console/protocol.ts'

const VERBS: Readonly<Record<Act['act'], readonly [verb: string, object: string]>> = {
  resolve: ['Resolve', 'the operation'],
  redrive: ['Redrive', 'the operation'],
  signal: ['Signal', 'the job'],
  acceptChanged: ['Accept', 'the changed requests'],
  cancel: ['Abort', 'the operation'],
  finish: ['Finish', 'the operation with a job'],
  redriveMessage: ['Redrive', 'the message'],
  discardMessage: ['Discard', 'the message'],
  account: ['Account for', 'the call'],
  accountForJob: ['Account for', 'the operation'],
  accountForRows: ['Account for', 'the difference'],
  pause: ['Pause', 'the work'],
  resume: ['Resume', 'the work'],
  undo: ['Undo', 'the act'],
}

export function verbOf(act: Act): string {
  if (act.act === 'redrive' && act.isDelayed === true) return 'Run now'
  if (act.act === 'accountForRows' && act.rows === null) return 'Undo'
  return act.act.startsWith('account') ? 'Account for it' : VERBS[act.act][0]
}

export function titleOf(act: Act): string {
  if (act.act === 'redrive' && act.isDelayed === true) return 'Run the job now'
  if (act.act === 'accountForRows' && act.rows === null) return 'Undo the accounting for the difference'
  if ('part' in act) return `${verbOf(act)} the ${act.part} ${act.name}`
  if (act.act === 'undo') return `Undo the ${Object.keys(act.of)[0]}`
  if (act.act === 'resolve' && act.effect !== undefined) return `Resolve the call ${act.effect}`
  return VERBS[act.act].join(' ')
}

export function isDestructive({ act }: Act): boolean {
  return act === 'cancel' || act === 'discardMessage'
}
