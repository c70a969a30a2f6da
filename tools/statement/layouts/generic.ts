/**
 * The names and values that count in a file of no known layout.
 *
 * @module
 */

import { type Layout, type Names, oneOf, type Rule } from './layout.ts'

const DATES = ['created', 'created at', 'created date', 'creation date', 'date', 'transaction date', 'timestamp']

export const STATUS: Rule = {
  column: ['status'],
  other: oneOf(
    'failed failure declined denied refused rejected blocked cancell?ed void(ed)? expired unpaid incomplete',
    'requires(paymentmethod|source|sourceaction|confirmation|action)',
  ),
  // The provider has taken the call, also if the money is still on its way or has gone back since.
  both: oneOf(
    '() ok done paid(out)? succeeded success(ful)? completed? approved accepted confirmed processed charged captured',
    'settled settling available cleared posted booked pending processing authori[sz]ed uncaptured requirescapture',
    '(partial(ly)?)?refund(ed|pending)? disputed? dispute(lost|won) chargedback',
  ),
}

/** The skipped values, of any layout, by which a payment has ended without moving money. An open one may still be paid. */
export const UNPAID: RegExp = oneOf(
  'failed failure (processor|settlement)?declined denied refused (gateway)?rejected blocked cancell?ed void(ed)?',
  '(authorization)?expired mislukt verlopen geannuleerd',
)

/** A whole cell that may say that its row has moved no money. */
export const FAILURE: RegExp = oneOf(
  `(payment|transaction|charge|card)?(${UNPAID.source.slice(1, -1)}|unpaid|notpaid|unsuccessful|error|reverted)`,
  'fehlgeschlagen abgelehnt abgebrochen storniert échouée? refusée? annulée? fallid[oa] rechazad[oa] fallit[oa]',
)
export const STATUS_COLUMN: RegExp = oneOf('(payment|transaction|charge)?(status|state|result)')

/** The names of columns that say what a row is, and their values for rows that only repeat a payment's reference. */
export const TYPE_COLUMN: RegExp = oneOf(
  '(transaction|record|action|entry|entity|event|operation|breakdown|journal|reporting)?(type|kind|category)',
  '(transaktions|buchungs)?(typ|art) tipo',
)
export const NO_PAYMENT: RegExp = oneOf('(partial(ly)?)?refund(s|ed)? chargebacks? disputes? reversals? fees?')

export const REFERENCES: Names = ['reference', 'merchant reference', 'order id', 'invoice number']

export const ANY_FILE: Layout = {
  markers: [],
  columns: {
    id: ['id', 'transaction id', 'charge id', 'payment id', 'psp reference'],
    key: ['provider key', 'idempotency key'],
    reference: REFERENCES,
    amount: ['amount', 'gross', 'gross amount', 'amount cents', 'amount in cents', 'amount minor'],
    currency: ['currency', 'currency code'],
    date: [...DATES, 'date time', 'time'].flatMap((name) => [`${name} utc`, name]),
    time: ['time', 'time utc'],
    zone: ['time zone'],
  },
  rules: [STATUS],
}
