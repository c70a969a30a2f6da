/**
 * Stripe's exports.
 *
 * @module
 */

import { ANY_FILE, REFERENCES, STATUS } from './generic.ts'
import { containing, type Layout, oneOf } from './layout.ts'

const ITEMIZED =
  'In the Dashboard, open Reports > Balance > Balance change from activity > Download, and choose Itemized and all columns'
const CREATED = ['Created date (UTC)', 'Created (UTC)', 'Created', 'Created date']
const KINDS = {
  payment: oneOf('charge payment'),
  refund: oneOf('(payment)?refund'),
  other: containing(
    'fee payout transfer reserve dispute chargeback adjustment failure reversal topup advance anticipation contribution',
    '^tax ^issuing ^climate ^connect ^obligation ^platformearning ^financing ^stripebalance networkcost conversion',
    'unreconciled ^validation',
  ),
}
const BALANCE = {
  howToExport: ITEMIZED,
  money: [['Customer Facing Amount', 'Customer Facing Currency']],
  isConverted: true,
  lateFailure: /^(charge|payment)failure/,
  refunds: { lateFailure: /^refundfailure/ },
  optionalIds: /^(pi|cs|in)_/,
} as const

export const STRIPE: readonly Layout[] = [
  {
    ...BALANCE,
    name: "Stripe's itemized balance or payout report",
    source: 'https://docs.stripe.com/reports/reporting-categories, wikimedia/wikimedia-fundraising-SmashPig',
    markers: [['reporting_category'], ['gross', 'customer_facing_amount', 'balance_transaction_id']],
    columns: {
      id: ['source_id', 'charge_id', 'payment_intent_id'],
      amount: ['gross'],
      currency: ['currency'],
      date: CREATED,
    },
    rules: [{ column: ['reporting_category'], ...KINDS }],
    refunds: { ...BALANCE.refunds, columns: { id: ['source_id', 'refund_id'] } },
  },
  {
    ...BALANCE,
    name: "Stripe's All activity",
    source: 'BananaAccounting/Universal',
    markers: [['Type'], ['Source', 'Available On (UTC)'], ['Net'], CREATED],
    columns: { id: ['Source'], amount: ['Amount'], currency: ['Currency'], date: CREATED },
    rules: [{ column: ['Type'], ...KINDS }],
  },
  {
    name: "Stripe's transactions of a payout",
    source: 'headers and rows in the tests of public importers',
    howToExport: ITEMIZED,
    markers: [['Type'], ['Converted Amount'], ['Fees'], ['Net']],
    columns: { id: ['ID'], amount: ['Amount'], currency: ['Currency'], date: CREATED },
    rules: [{ column: ['Type'], ...KINDS }],
    optionalIds: /^(pi|cs|in|re|pyr)_/,
  },
  {
    name: "Stripe's Payments",
    source: 'streaming-overlays/stripe-country-revenue-calculator',
    howToExport: 'In the Dashboard, open Transactions > Payments > Export, and choose all columns',
    markers: [['Amount Refunded', 'Converted Amount', 'Seller Message'], ['Status', 'Captured'], CREATED],
    columns: {
      ...ANY_FILE.columns,
      id: ['id', 'PaymentIntent ID'],
      reference: ['order_id (metadata)', ...REFERENCES],
      date: CREATED,
    },
    rules: [STATUS],
    optionalIds: /^(pi|cs|in)_/,
    refunds: {
      howToExport: `${ITEMIZED}. Or compare by the refunded payment, with "charge" in --result-field`,
      columns: { amount: ['Amount Refunded'], date: ['Refunded date (UTC)', 'Refunded date'] },
      rules: [{ column: ['Amount Refunded'], payment: /^0*$/, refund: /[1-9]/ }, STATUS],
      isUnsigned: true,
      optionalIds: /^(pi|re|pyr)_/,
      gap: 'This export has one sum for all refunds of a payment, and no refunds of earlier payments.',
    },
  },
]
