/**
 * Validates the input from a browser. An unknown member is refused, so that it cannot become an option of `once.admin`.
 *
 * @module
 */

import { losesDigits } from '../../../src/shared/exact-json.ts'
import { refuseUnknownOptions } from '../../../src/shared/options.ts'
import { Refusal } from '../handler-types.ts'
import type { Act } from '../protocol.ts'

type Check = (value: unknown) => boolean
type Shape = Readonly<Record<string, Check>>

export const text: Check = (value) => typeof value === 'string'
export const flag: Check = (value) => typeof value === 'boolean'
export const object: Check = (value) => typeof value === 'object' && value !== null
export const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value)
const oneOf =
  (...values: unknown[]): Check =>
  (value) =>
    values.includes(value)

const MESSAGE = { box: oneOf('outbox', 'inbox'), id: text }
const PAUSABLE = { part: oneOf('kind', 'listener', 'consumer'), name: text }
const PROOF = { proof: optional(oneOf('found', 'notApplied')), result: optional(text), againstEvidence: optional(flag) }
const ACTS: Readonly<Record<Act['act'], Shape>> = {
  resolve: { id: text, effect: optional(text), ...PROOF },
  redrive: { id: text, isDelayed: optional(flag), override: optional(flag) },
  signal: { id: text, name: text, value: optional(text) },
  acceptChanged: { id: text, override: optional(flag) },
  cancel: { id: text, resend: optional(flag) },
  finish: {
    id: text,
    job: optional(text),
    payload: optional(text),
    status: optional(text),
    isKindRight: optional(flag),
  },
  redriveMessage: { ...MESSAGE, override: optional(flag) },
  discardMessage: MESSAGE,
  account: { providerKey: text },
  accountForJob: { id: text },
  accountForRows: {
    id: text,
    effect: text,
    rows: (rows) => rows === null || (Number.isSafeInteger(rows) && Number(rows) >= 0),
    row: optional((row) => object(row) && Object.values(row as object).every(optional(text))),
  },
  pause: { ...PAUSABLE, minutes: optional(text) },
  resume: PAUSABLE,
  undo: { of: isUndoReference },
}
const UNDO_FORM = /^(resolve (effect,)?id|(redrive|finish) id|(redrive|discard) (out|in)box|account providerKey)$/

export function checkShape(where: string, given: object, shape: Shape): void {
  refuseUnknownOptions(where, given, Object.keys(shape))
  const wrong = Object.entries(shape).find(([name, check]) => !check(Reflect.get(given, name)))
  if (wrong !== undefined) throw new Refusal('invalid', `${where}: ${wrong[0]} is missing or invalid.`)
}

export function checkAct(act: Act): void {
  if (!text(act.act) || !Object.hasOwn(ACTS, act.act)) throw new Refusal('invalid', 'There is no such act.')
  checkShape(act.act, act, { act: text, ...ACTS[act.act] })
  if (act.act === 'pause' && !/^[1-9]\d{0,4}$/.test(act.minutes ?? '1'))
    throw new Refusal('invalid', 'Enter whole minutes from 1 to 99999, such as 30, or leave the field empty.')
}

export function checkReason(reason: string): void {
  if (reason.trim() === '') throw new Refusal('invalid', 'Give a reason for the audit log.')
}

/** @param what - The field's name in the page. */
export function jsonOf(what: 'result' | 'payload' | 'value', json = ''): unknown {
  let value: unknown
  try {
    value = JSON.parse(json)
  } catch {
    throw new Refusal('invalid', `The ${what} is not JSON. Names and texts need double quotes, as in {"id":"ch_1"}.`)
  }
  if (!losesDigits(json)) return value
  throw new Refusal('invalid', `The ${what} has a number that would lose digits. Put it in double quotes.`)
}

function isUndoReference(of: unknown): boolean {
  const [[verb, named] = [], another] = Object.entries(Object(of) as Record<string, unknown>)
  const members = Object.entries(Object(named) as Record<string, unknown>).filter(([, value]) => value !== undefined)
  const form = `${verb} ${members
    .map(([name]) => name)
    .sort()
    .join()}`
  return another === undefined && UNDO_FORM.test(form) && members.every(([, value]) => text(value))
}
