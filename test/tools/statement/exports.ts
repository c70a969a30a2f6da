/** Invented files in the layouts of providers. Each has one payment of 20.00 euros, a refund of 5.00, and rows that are neither. */
import { lines } from './files.ts'

interface Export {
  /** As the shop has stored them. */
  readonly ids: readonly [payment: string, refund: string]
  readonly text: string
}

const STEPS = 'Psp Reference,Modification Psp Reference,Record Type,Main Currency,Main Amount,Payment Currency'

export function exportsAt(atMs: number): Record<string, Export> {
  const clock = (timeZone: string) => new Date(atMs).toLocaleString('sv', { timeZone })
  const now = clock('UTC')
  const [year, month, day, time] = now.split(/[- ]/)
  const file = (ids: Export['ids'], [names, cells]: string[], header: string, ...rows: string[]): Export => ({
    ids,
    text: lines(`${header},${names}`, ...rows.map((row) => `${row},${cells}`)),
  })
  const paypal = (header: string, when: string, [paid, refunded, other]: string[], status = '') =>
    file(
      ['1A', '2B'],
      [when, `${day}/${month}/${year},${time},GMT${status}`],
      header,
      `${paid},EUR,"20,00","19,50",1A`,
      `${refunded},EUR,"-5,00","-5,00",2B`,
      `${other},EUR,"7,00","7,00",3C`,
      `${other},USD,"-8,00","-8,00",4D`,
      `${paid},EUR,"-9,00","-9,00",5E`,
    )
  const settlement = (header: string): Export => {
    const row = (id: string, code: string, money: string) =>
      `SB,${id},,,,${code},${now} +0000,${now} +0000,${money},EUR`
    const rows = [row('1A', 'T0006', 'CR,2000'), row('2B', 'T1107', 'DR,500'), row('3C', 'T0200', 'CR,700')]
    return { ids: ['1A', '2B'], text: lines(`RH,${now},A,X,011`, 'FH,01', header, ...rows, 'SF,EUR,2700,500', 'SC,3') }
  }
  const languages = {
    English: [
      'Type Description Status Completed',
      'Currency,Gross,Net,Transaction ID',
      'Date,Time,Time Zone',
      'Website Payment,Payment Refund,Payment Release',
    ],
    German: [
      'Typ Beschreibung Status Abgeschlossen',
      'Währung,Brutto,Netto,Transaktionscode',
      'Datum,Uhrzeit,Zeitzone',
      'PayPal Express-Zahlung,Rückzahlung,Allgemeine Währungsumrechnung',
    ],
    French: [
      'Type Description État Terminé',
      'Devise,Avant commission,Net,Numéro de transaction',
      'Date,Heure,Fuseau horaire',
      'Paiement standard,Remboursement de paiement,Déblocage de paiement',
    ],
    Spanish: [
      'Tipo Descripción Estado Completado',
      'Divisa,Bruto,Neto,Id. de transacción',
      'Fecha,Hora,Zona horaria',
      'Pago estándar,Reembolso de pago,Conversión de divisas general',
    ],
    Italian: [
      'Tipo Descrizione Stato Completata',
      'Valuta,Lordo,Netto,Codice transazione',
      'Data,Orario,Fuso orario',
      'Pagamento generico,Rimborso di pagamento,Storno pagamento',
    ],
  } as const
  const translated = Object.entries(languages).flatMap(([language, [words, money, when, types]]) => {
    const [type, description, status, done] = words.split(' ')
    return [
      [`PayPal's activity, ${language}`, paypal(`${type},${money}`, `${when},${status}`, types.split(','), `,${done}`)],
      [`PayPal's monthly, ${language}`, paypal(`${description},${money}`, when, types.split(','))],
      [`PayPal's settlement, ${language}`, settlement(`CH,${money.split(',').at(-1)},b,c,d,e,f,g,h,i,j`)],
    ] as const
  })
  return {
    ...Object.fromEntries(translated),
    "Stripe's itemized": file(
      ['pi_1', 're_1'],
      ['created_utc', now],
      'reporting_category,source_id,payment_intent_id,gross,currency',
      'charge,ch_1,pi_1,20.00,eur',
      'refund,re_1,pi_1,-5.00,eur',
      'dispute_reversal,du_1,pi_1,15.00,eur',
      'fee,,,-1.00,eur',
    ),
    "Stripe's All activity": file(
      ['ch_1', 're_1'],
      ['Created (UTC)', now],
      'id,Type,Source,Amount,Net,Currency,Customer Facing Amount,Customer Facing Currency',
      'txn_1,charge,ch_1,18.70,18.20,chf,20.00,eur',
      'txn_2,refund,re_1,-5.00,-5.00,eur,,',
      'txn_3,payout,po_1,-9.00,-9.00,chf,,',
    ),
    "Stripe's transactions of a payout": file(
      ['ch_1', 're_1'],
      ['Created', now],
      'Type,ID,Amount,Currency,Converted Amount,Fees,Net',
      'Charge,ch_1,20.00,eur,18.70,0,18.70',
      'Refund,re_1,-5.00,eur,-4.70,0,-4.70',
      'Stripe Fee,,-1.00,chf,-1.00,0,-1.00',
    ),
    "Stripe's Payments": file(
      ['pi_1', 'ch_1'],
      ['Created date (UTC),Refunded date (UTC)', `${now},${now}`],
      'id,Amount,Amount Refunded,Currency,Status,PaymentIntent ID',
      'ch_0,20.00,0.00,eur,Failed,pi_1',
      'ch_1,20.00,5.00,eur,Paid,pi_1',
      ',9.00,,eur,canceled,pi_2',
    ),
    "Adyen's settlement": file(
      ['P1', 'R1'],
      ['Creation Date', now],
      'Psp Reference,Modification Reference,Type,Gross Currency,Gross Debit (GC),Gross Credit (GC)',
      'P1,C1,Settled,EUR,,12.05',
      'P1,R1,Refunded,EUR,5.00,',
      'P1,C2,Settled,EUR,,7.95',
      ',Batch 1,MerchantPayout,,,',
    ),
    ...Object.fromEntries(
      Object.entries({ payment: 'P1', capture: 'C1' }).map(([kind, id]) => [
        `Adyen's payment accounting, by the id of the ${kind}`,
        file(
          [id, 'R1'],
          ['Booking Date', now],
          `${STEPS},Authorised (PC),Captured (PC)`,
          'P1,C1,Settled,GBP,17.00,EUR,,-20.00',
          'P1,,Received,EUR,20.00,EUR,,',
          'P1,,Authorised,EUR,20.00,EUR,20.00,0.00',
          'P1,C1,SentForSettle,EUR,20.00,EUR,-20.00,20.00',
          'P1,R1,SentForRefund,EUR,5.00,EUR,,-5.00',
          'P1,R1,Refunded,GBP,4.25,EUR,,5.00',
          'P2,,Refused,EUR,9.00,EUR,,',
        ),
      ]),
    ),
    "Mollie's transactions": file(
      ['tr_1', 're_1'],
      ['Date,Settlement reference', `${now},1.1`],
      'Payment method,Currency,Amount,Status,ID',
      'ideal,EUR,20.00,refunded,tr_1',
      'refund,EUR,-5.00,,re_1',
      'ideal,EUR,9.00,expired,tr_2',
      ',EUR,-0.29,,',
    ),
    "Mollie's balance": file(
      ['tr_1', 're_1'],
      ['Date,Consumer name', `${now},Ann`],
      'Transaction type,Transaction reference,Settlement amount,Settlement currency',
      'payment,tr_1,20.00,EUR',
      'refund,re_1,-5.00,EUR',
      'transfer,1.1,-15.00,EUR',
    ),
    "Square's transactions": file(
      ['pay1', 'pay2'],
      ['Date,Time,Time Zone', `${clock('Europe/Paris').replace(' ', ',')},Paris`],
      'Total Collected,Transaction ID,Payment ID,Event Type',
      '€20.00,ord1,pay1,Payment',
      '-€5.00,ord1,pay2,Refund',
      '€0.00,ord2,,Payment',
    ),
    "Braintree's transactions": file(
      ['a1', 'b2'],
      ['Created Datetime,Created Timezone', `${clock('America/Chicago')},Central Time (US & Canada)`],
      'Transaction ID,Transaction Type,Transaction Status,Currency ISO Code,Amount Authorized,Amount Submitted For Settlement',
      'a1,sale,authorized,EUR,20.00,',
      'b2,credit,settled,EUR,,5.00',
      'c3,sale,processor_declined,EUR,9.00,',
    ),
  }
}
