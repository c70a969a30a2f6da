/**
 * PayPal's exports. Names and values are in English, German, French, Spanish, Italian and Dutch, in this order.
 *
 * @module
 */

import { containing, type Layout, oneOf, type Rule } from './layout.ts'

const names = (...lines: string[]) => lines.flatMap((line) => line.split(', '))

const COLUMNS = {
  id: names(
    'Transaction ID, Transaktionscode, Numéro de transaction, N° de transaction, Nº de transaction',
    'Id. de transacción, Id. de la transacción, Identificación de transacción, Codice transazione, Transactiereferentie',
  ),
  reference: names(
    'Invoice Number, Invoice ID, Rechnungsnummer, Numéro de facture, Nº de facture, Identifiant de facture',
    'Número de factura, Id. de factura, N° ordine commerciante, N. fattura pro-forma, Numero fattura, Factuurreferentie',
  ),
  amount: names('Gross, Brutto, Avant commission, Brut, Bruto, Lordo, Amount, Betrag, Montant, Importe, Importo'),
  currency: names('Currency, Währung, Devise, Divisa, Moneda, Valuta'),
  date: names('Date, Datum, Fecha, Data'),
  time: names('Time, Uhrzeit, Zeit, Heure, Hora, Orario, Ora, Tijd'),
  zone: names('Time Zone, Zeitzone, Fuseau horaire, Zona horaria, Fuso orario, Tijdzone'),
}
const GROSS = COLUMNS.amount.slice(0, COLUMNS.amount.indexOf('Amount'))
const RECEIPT = names('Receipt ID, Empfangsnummer, Numéro de reçu, Codice ricevuta')
const TYPE = names('Type, Typ, Art, Tipo')
const DESCRIPTION = names('Description, Beschreibung, Descripción, Descrizione, Omschrijving')
const STATUS = names('Status, État, Statut, Estado, Stato')
const DETAIL_STATUS = names(
  'Transactional Status, Transaktionsstatus, État de la transaction, Estado de la transacción',
  'Stato transazione, Stato della transazione',
)

/** PayPal has reworded its types over the years, so these are their stems. */
const REFUND = containing('refund rückzahlung erstattung remboursement reembolso rimborso terugbetaling')
const PAYMENT = containing(
  'payment virtualterminal donation zahlung spende paiement ^don(reçu|envoyé)?$ pago donaci donativo pagamento',
  'donazione betaling',
)
const KINDS = {
  refund: REFUND,
  payment: new RegExp(`^(?!.*(?:${REFUND.source})).*(?:${PAYMENT.source})`),
  other: containing(
    'revers hold release fee mass payout cancel chargeback conversi withdraw deposit authori[sz]ation transfer funds',
    'funding reserve dispute adjustment correction bonus cashback ^order$ ^invoice request item$ ^chargefrom ^creditto',
    'pendingbalance debitcardtransaction buyercredit redemption review ^taxcollected ^update',
    'umrechnung abbuchung gutschrift einbehalt rückbuchung autorisierung storn gebühr freigabe auszahlung einzahlung',
    'überweisung sammelzahlung kontobewegung korrektur zurückgehalten zurückstellung anforderung ^rechnung ^bestellung',
    'artikel$ banklastschrift prüfung',
    'virement retrait approvisionnement autorisation suspen blocage annulation frais commission litige réserve retenue',
    'rétrofacturation rejet groupé demande ^facture ^commande ^(débit|crédit)sur ^(objet|article)',
    'retirada retiro depósito retenci retenido liberaci autorizaci anulaci comisión tarifa contracargo reserva masivo',
    'enserie solicitud bonific ^pedido ^factura ^artículo devolucióndecargo',
    'prelievo versamento trasferimento blocco rilascio autorizzazione annullamento tariffa riserva cumulativo richiesta',
    'trattenut sospe cartadidebitopaypal ^ordine ^fattura ^(oggetto|articolo)',
    'omrekening opname storting autorisatie terugboeking vastgehouden vrijgave kosten uitbetaling',
  ),
}
const PENDING = 'pending uncleared ausstehend offen enattente pendiente insospeso inbehandeling'
const STATUSES: Rule = {
  column: STATUS,
  other: oneOf(
    'denied failed cancell?ed expired voided unpaid refused removed placed abgelehnt storniert abgelaufen entfernt',
    'fehlgeschlagen (refus|annul|expir|supprim|échou)ée? (denega|rechaza|cancela|caduca|elimina)d[oa]',
    '(negat|rifiutat|annullat|scadut|rimoss)[oa] geweigerd geannuleerd verlopen',
  ),
  both: oneOf(
    PENDING,
    'completed cleared paid processed held onhold reversed (partially)?refunded abgeschlossen bezahlt einbehalten',
    '(teilweise)?(zurückgezahlt|erstattet) zurückgebucht (termin|effectu|complét|pay|compens)ée? (partiellement)?remboursée?',
    'completa[dt][oa] (parcialmente|parzialmente)?(reembolsad|rimborsat)[oa](parcialmente|parzialmente)? stornat[oa]',
    'voltooid terugbetaald',
  ),
}
const ACTIVITY = {
  howToExport:
    'In a business account, open Activity > All reports > Activity report, and create a CSV with the default fields',
  columns: COLUMNS,
}

export const PAYPAL: readonly Layout[] = [
  {
    name: "PayPal's settlement or transaction detail report",
    source: 'https://developer.paypal.com/docs/reports/sftp-reports/transaction-detail',
    howToExport: 'Download the settlement report as CSV, and leave its columns as they are',
    markers: [['CH'], COLUMNS.id],
    // The translations keep the order of the columns.
    columns: {
      id: COLUMNS.id,
      reference: COLUMNS.reference,
      date: ['Transaction Initiation Date', 6],
      amount: ['Gross Transaction Amount', 9],
      currency: ['Gross Transaction Currency', 10],
    },
    body: ['CH', 'SB'],
    rules: [
      {
        column: ['Transaction Event Code', 5],
        payment: /^t00\d\d$/,
        refund: /^t1107$/,
        other: /^t(0001|(?!1107)(0[1-9]|1\d|2[0-3]|[35]0|9[7-9])\d\d)$/,
      },
      { column: ['Transaction Debit or Credit', 8], payment: /^cr$/, refund: /^dr$/ },
      { column: DETAIL_STATUS, other: /^d$/, both: /^[spvf]?$/ },
    ],
    steps: { column: DETAIL_STATUS, order: [/^s$/, /^p$/] },
    lateFailure: /^d$/,
    isUnsigned: true,
    isHundredths: true,
  },
  {
    ...ACTIVITY,
    name: "PayPal's activity download",
    source: 'BananaAccounting/Universal, OCA/bank-statement-import, nils-werner/beancount-paypal',
    markers: [COLUMNS.zone, TYPE, STATUS, [...GROSS, ...RECEIPT, ...COLUMNS.id.slice(1)]],
    rules: [
      { column: TYPE, ...KINDS },
      STATUSES,
      {
        column: names(
          'Balance Impact, Auswirkung auf Guthaben, Impact sur le solde, Repercusiones en el saldo, Impatto sul saldo',
        ),
        payment: oneOf('cr[eé]dito? haben abono accredito'),
        refund: oneOf('d[eé]bito? soll cargo addebito'),
        other: oneOf('m[eé]mo nota promemoria'),
        both: /^$/,
      },
    ],
    steps: { column: STATUS, order: [oneOf(PENDING)] },
    lateFailure: /^(denied|abgelehnt|refus|denega|rechaza|negat|rifiutat|geweigerd)/,
  },
  {
    ...ACTIVITY,
    name: "PayPal's monthly statement",
    source: 'OCA/bank-statement-import, Alfystar/ofxstatement-paypal-2',
    markers: [COLUMNS.zone, [...TYPE, ...DESCRIPTION], GROSS, names('Net, Netto, Neto')],
    rules: [{ column: [...TYPE, ...DESCRIPTION], ...KINDS }, STATUSES],
  },
]
