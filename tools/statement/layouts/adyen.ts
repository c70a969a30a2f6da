/**
 * Adyen's reports.
 *
 * @module
 */

import { containing, type Layout, oneOf } from './layout.ts'

const howToExport = (report: string) =>
  `In the Customer Area, open Reports > ${report}, and generate a CSV with all standard columns`
const WAYS = '(externally(withinfo)?|bulk|acquirer|ininstallments)?'
const OTHER = containing(
  'fee costs payout paidout chargeback reversed failed transfer deposit invoice reserve adjustment correct payin',
  '^(received|refused|cancelled|expired|error|retried|authorisedpending|matchedstatement)$',
)
const COLUMNS = { reference: ['Merchant Reference'], zone: ['TimeZone'] }

export const ADYEN: readonly Layout[] = [
  {
    name: "Adyen's settlement details report",
    source: 'OCA/bank-statement-import, wikimedia/wikimedia-fundraising-SmashPig',
    howToExport: howToExport('Settlement details'),
    markers: [['Gross Credit (GC)', 'Net Credit (NC)']],
    columns: {
      ...COLUMNS,
      id: ['Psp Reference'],
      amount: ['Gross Credit (GC)'],
      currency: ['Gross Currency'],
      date: ['Creation Date'],
    },
    rules: [{ column: ['Type'], payment: oneOf(`settled${WAYS}`), refund: oneOf(`refunded${WAYS}`), other: OTHER }],
    part: ['Modification Reference'],
    refunds: {
      columns: { id: ['Modification Reference'], amount: ['Gross Debit (GC)'] },
      isUnsigned: true,
      part: [],
    },
  },
  {
    name: "Adyen's payment accounting report",
    source: 'https://docs.adyen.com/reporting/invoice-reconciliation/payment-accounting-report',
    howToExport: howToExport('Payment accounting'),
    markers: [
      ['Record Type', 'Captured (PC)'],
      ['Psp Reference', 'Main Amount'],
    ],
    columns: {
      ...COLUMNS,
      id: ['Psp Reference'],
      amount: ['Main Amount'],
      currency: ['Main Currency'],
      date: ['Booking Date'],
    },
    money: [
      ['Captured (PC)', 'Payment Currency'],
      ['Authorised (PC)', 'Payment Currency'],
    ],
    rules: [
      {
        column: ['Record Type'],
        payment: oneOf(`authorised sentforsettle settled${WAYS}`),
        refund: oneOf(`sentforrefund refunded${WAYS}`),
        other: containing(OTHER.source, 'installment$ ^refundauthorised$'),
      },
    ],
    steps: { column: ['Record Type'], order: [/^authorised/, /^sentfor/] },
    part: ['Modification Psp Reference'],
    isUnsigned: true,
    isConverted: true,
    lateFailure: /^capturefailed/,
    refunds: {
      lateFailure: /^refundfailed/,
      columns: { id: ['Modification Psp Reference', 'Modification Reference', 'Psp Reference'] },
      part: [],
    },
  },
]
