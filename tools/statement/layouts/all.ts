/**
 * The known exports, in the order in which they are tried.
 *
 * @module
 */

import { ADYEN } from './adyen.ts'
import { type Layout, oneOf, type Rule } from './layout.ts'
import { PAYPAL } from './paypal.ts'
import { STRIPE } from './stripe.ts'

const MOLLIE_EXPORT = 'In the Dashboard, open a settlement, and export it as CSV in English'
/** Fees and reserves have no id. Some exports list a refund under the id of its payment, with a minus. */
const MOLLIE_IDS: Rule = { column: ['ID'], isPrefix: true, both: /^(tr|cpt)$/, refund: /^re$/, other: /^(chb|stl|)$/ }

export const LAYOUTS: readonly Layout[] = [
  {
    name: "Mollie's transactions or settlement",
    source: 'marcin-wosinek/fair-event-plugins',
    howToExport: MOLLIE_EXPORT,
    markers: [
      ['Settlement reference', 'Uitbetalingsreferentie', 'Consumer BIC'],
      ['Payment method', 'Betaalmethode'],
      ['Status'],
    ],
    columns: { id: ['ID'], amount: ['Amount', 'Bedrag'], currency: ['Currency', 'Valuta'], date: ['Date', 'Datum'] },
    rules: [
      MOLLIE_IDS,
      {
        column: ['Status'],
        other: oneOf('open expired failed cancell?ed verlopen mislukt geannuleerd'),
        payment: oneOf('charged?back'),
        both: oneOf(
          '() paid(out)? settled authorized pending queued processing (partially)?refund(ed)? (uit|terug)?betaald',
        ),
      },
    ],
    optionalIds: /^(re|ord)_/,
  },
  {
    name: "Mollie's balance report",
    source: 'headers and rows in the tests of a public importer',
    howToExport: MOLLIE_EXPORT,
    markers: [['Transaction reference'], ['Settlement amount'], ['Consumer name']],
    columns: {
      id: ['Transaction reference'],
      amount: ['Settlement amount'],
      currency: ['Settlement currency'],
      date: ['Date'],
    },
    rules: [
      {
        column: ['Transaction type'],
        payment: oneOf('payment capture'),
        refund: oneOf('refund'),
        other: /transfer|invoice|reserve|chargeback|fee|correction/,
      },
    ],
    isConverted: true,
  },
  {
    name: "Square's transactions",
    source: 'socrtwo/Schola',
    howToExport: 'In the Dashboard, open Transactions > Export, and choose Transactions CSV',
    markers: [
      ['Total Collected', 'Gross Sales'],
      ['Payment ID', 'Net Total', 'Net Sales'],
    ],
    columns: {
      id: ['Payment ID', 'Transaction ID'],
      reference: ['Order Reference ID'],
      amount: ['Total Collected'],
      currency: ['Currency'],
      date: ['Date'],
      time: ['Time'],
      zone: ['Time Zone'],
    },
    rules: [
      { column: ['Total Collected'], other: /^0+$/, both: /^/ },
      { column: ['Event Type'], payment: oneOf('payment'), refund: oneOf('refund'), both: oneOf('exchange') },
      {
        column: ['Transaction Status'],
        other: oneOf('void(ed)? cancell?ed failed declined'),
        both: oneOf('() completed? (partially)?(refunded|paid)'),
      },
    ],
  },
  {
    name: "Braintree's transactions",
    source: 'the columns that public importers read, and the statuses in braintree/graphql-api',
    howToExport: 'In the Control Panel, open Transactions, search for the period, and choose Download',
    markers: [
      ['Amount Submitted For Settlement', 'Amount Authorized'],
      ['Transaction Type', 'Created Datetime'],
    ],
    columns: {
      id: ['Transaction ID'],
      reference: ['Order ID'],
      amount: ['Amount Authorized', 'Amount Submitted For Settlement'],
      currency: ['Currency ISO Code'],
      date: ['Created Datetime'],
      zone: ['Created Timezone'],
    },
    money: [['Amount Submitted For Settlement', 'Currency ISO Code']],
    rules: [
      { column: ['Transaction Type'], payment: oneOf('sale'), refund: oneOf('credit refund') },
      {
        column: ['Transaction Status'],
        other: oneOf('failed voided gatewayrejected (processor|settlement)declined authorizationexpired'),
        both: oneOf('authorized submittedforsettlement settling settled settlement(pending|confirmed)'),
      },
    ],
    isUnsigned: true,
    zones: new Map([['CST', '-06:00']]),
  },
  ...STRIPE,
  ...ADYEN,
  ...PAYPAL,
]
