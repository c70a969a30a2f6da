/**
 * The reader's messages name flags of the command. Here they get the labels of console/pages/statement.tsx instead.
 *
 * @module
 */

import type { Reading } from '../../statement/read.ts'

const LABELS: Readonly<Record<string, string>> = {
  'id=NAME': "Provider's id",
  'key=NAME': 'Idempotency key',
  'reference=NAME': 'Reference',
  'amount=NAME': 'Amount',
  'currency=NAME': 'Currency',
  'date=NAME': 'Date',
  'time=NAME': 'Time of day',
  'zone=NAME': 'Column of zones',
  '--column': 'Check the columns',
  '--where': 'Only rows in which',
  '--decimal point or --decimal comma': 'Decimals',
  '--date-order dmy, mdy or ymd': 'Order of dates',
  '--date-order': 'Order of dates',
  '--result-field': 'Field of the result',
  '--zone': 'Time zone',
  '--encoding': 'Encoding',
  '--currency': 'Currency of rows without one',
  '--minor-units': 'Amounts are in cents',
  '--accept-failed to the command': 'A failed row settles its call',
}
/** Text in quotes comes from the file, and stays as it is. */
const FLAG = new RegExp(`"[^"]*"|(?:--column )?(${Object.keys(LABELS).join('|')})`, 'g')

export const inPageWords = (text: string): string =>
  text
    .replace(FLAG, (whole, flag?: string) => (flag === undefined ? whole : `the setting "${LABELS[flag]}"`))
    .replace(/(?<=^|\. )the setting/g, 'The setting')
    .replace('add the setting', 'tick')

export const forPage = (reading: Reading): Reading => ({ ...reading, notes: reading.notes.map(inPageWords) })
