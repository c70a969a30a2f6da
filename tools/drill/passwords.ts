/**
 * Passwords: removes the secrets of URLs from text, because errors and reports are passed on to other people.
 *
 * @module
 */

/** The password of a URL, also if the text was cut off before the `@`. */
const URL_PASSWORD = /(:\/\/[^\s:/@]{0,200}:)(?:[^\s"<>]{1,500}(?=@)|(?!\d+(?:\W|$))[^\s/@]{1,500}$)/gm
/** Also the end of a longer name, such as `access_token`. */
const SECRET_PARAMETER = /((?:password|passwd|pwd|secret|token|api[_-]?key|signature|\bsig)=)[^\s&;"']+/gi

export const withoutPasswords = (text: string): string =>
  text.replaceAll(URL_PASSWORD, '$1***').replaceAll(SECRET_PARAMETER, '$1***')
