/**
 * Dates and times as people write them.
 *
 * @module
 */

import type { DATE_ORDERS } from './options.ts'

export interface WrittenDate {
  /** The three parts of the date, in the order of the text. */
  readonly parts: readonly string[]
  /** Set if the spelling leaves no doubt. */
  readonly order?: (typeof DATE_ORDERS)[number] | undefined
  /** Since midnight; undefined without a time. */
  readonly timeMs: number | undefined
  /** Empty without a zone. */
  readonly zone: string
}

const DATE_CHARS_MAX = 100
/** 1 January 1970 in the days that spreadsheets count. */
const SERIAL_1970 = 25_569
const WEEKDAY = /^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*\.?,? /i
const TIME =
  /(?:T|,? (?:at |um )?)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?(?: ?([ap])\.?m\b\.?)? ?([\w/+:-]*(?: [A-Z]+)?)(?: ?[([].*[)\]])?$/i
const COMPACT = /^(\d{4})(\d\d)(\d\d)(?:T?(\d\d)(\d\d)(\d\d)(Z|[+-]\d{4})?)?$/
const NUMERIC = /^(\d{1,4})([-/.]) ?(\d\d?)\2 ?(\d{1,4})\.?$/
const DAY_FIRST = /^(\d\d?)(?:st|nd|rd|th|\.)?[- /]?(?:de )?(\p{L}+)\.?,?[- /]?(?:de )?(\d{4}|\d\d)$/u
const MONTH_FIRST = /^(\p{L}+)\.?[- ](\d\d?)(?:st|nd|rd|th)?,?[- ](\d{4})$/u

let months: ReadonlyMap<string, string> | undefined

export function writtenDate(cell: string): WrittenDate | undefined {
  if (cell.length > DATE_CHARS_MAX) return undefined
  const text = counted(cell.replace(/\s+/g, ' ').replace(WEEKDAY, ''))
  const time = TIME.exec(text)
  const date = dateIn(time === null ? text : text.slice(0, time.index))
  if (date === undefined) return undefined
  if (time === null) return { parts: date.parts, order: date.order, timeMs: undefined, zone: '' }
  const [, hours, minutes, seconds = 0, fraction = '', half, zone = ''] = time
  if (Number(hours) > (half === undefined ? 23 : 12) || Number(minutes) > 59 || Number(seconds) > 60) return undefined
  const hour = half === undefined ? Number(hours) : (Number(hours) % 12) + (/p/i.test(half) ? 12 : 0)
  const timeMs = ((hour * 60 + Number(minutes)) * 60 + Number(seconds)) * 1_000 + Number(`${fraction}000`.slice(0, 3))
  return { parts: date.parts, order: date.order, timeMs, zone }
}

/** Midnight in UTC, if the parts are a date in this order. */
export function dayOf(parts: readonly string[], order: (typeof DATE_ORDERS)[number]): number | undefined {
  const part = (letter: string) => parts[order.indexOf(letter)] ?? ''
  if (!/^(?:19[7-9]\d|2[01]\d\d|\d\d)$/.test(part('y')) || part('d').length > 2) return undefined
  const [year, month, day] = [Number(part('y')), Number(part('m')) - 1, Number(part('d'))]
  const dayMs = Date.UTC(year < 100 ? 2_000 + year : year, month, day)
  return new Date(dayMs).getUTCMonth() === month ? dayMs : undefined
}

/** Rewrites the spellings that are only digits. */
function counted(text: string): string {
  if (/^\d{13}$/.test(text)) return new Date(Number(text)).toJSON()
  if (/^\d{10}(?:\.\d+)?$/.test(text)) return new Date(Math.round(Number(text) * 1_000)).toJSON()
  if (/^[3-6]\d{4}(?:[.,]\d+)?$/.test(text)) {
    const seconds = Math.round((Number(text.replace(',', '.')) - SERIAL_1970) * 86_400)
    return new Date(seconds * 1_000).toJSON().slice(0, text.length === 5 ? 10 : 19)
  }
  return text.replace(COMPACT, text.length === 8 ? '$1-$2-$3' : '$1-$2-$3 $4:$5:$6$7')
}

function dateIn(text: string): Pick<WrittenDate, 'parts' | 'order'> | undefined {
  const [, first, , second = '', third = ''] = NUMERIC.exec(text) ?? []
  if (first !== undefined) return { parts: [first, second, third], order: first.length === 4 ? 'ymd' : undefined }
  const [, day = '', name = '', year = ''] = DAY_FIRST.exec(text.replace(MONTH_FIRST, '$2 $1 $3')) ?? []
  months ??= monthNames()
  const month = months.get(name.toLowerCase())
  return month === undefined ? undefined : { parts: [day, month, year], order: 'dmy' }
}

function monthNames(): Map<string, string> {
  const names = new Map([['mrz', '3']])
  for (const language of ['en', 'en-GB', 'de', 'fr', 'es', 'it', 'nl', 'pt']) {
    for (const length of ['long', 'short'] as const) {
      const format = new Intl.DateTimeFormat(language, { month: length, timeZone: 'UTC' })
      for (let month = 1; month <= 12; month++) {
        names.set(
          format
            .format(Date.UTC(2_000, month - 1))
            .toLowerCase()
            .replace('.', ''),
          String(month),
        )
      }
    }
  }
  return names
}
