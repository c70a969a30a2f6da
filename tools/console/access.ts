/**
 * Access: who sends a request, whether the console's own page has sent it, and the headers that confine that page.
 *
 * @module
 */

import { checkAct } from '../../src/admin/actor-and-reason.ts'
import { describeError } from '../../src/shared/error-name.ts'
import type { Reporter } from '../../src/shared/reporter.ts'
import type { Incoming } from './hosts.ts'
import type { Person } from './protocol.ts'

export const CONFINING: Readonly<Record<string, string>> = {
  'content-security-policy': [
    "default-src 'none'",
    ...['script-src', 'style-src', 'img-src', 'connect-src'].map((name) => `${name} 'self'`),
    ...['base-uri', 'form-action', 'frame-ancestors', 'trusted-types'].map((name) => `${name} 'none'`),
    "require-trusted-types-for 'script'",
  ].join('; '),
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
}

/** Undefined denies the request. */
export async function personOf(authorize: () => unknown, reporter: Reporter): Promise<Person | undefined> {
  let fault: string
  try {
    const answer = await authorize()
    if (answer === undefined || answer === null || answer === false) return undefined
    // The answer may be the application's whole user, and the page gets the person.
    const { name, role } = answer as Person
    if (isPerson({ name, role })) return { name, role }
    fault = "must return nothing, or { name, role } with 1 to 1,000 characters and 'viewer' or 'operator'"
  } catch (error) {
    fault = `threw ${describeError(error)}`
  }
  reporter.failed('console-authorize', `The console denied a request, because its authorize ${fault}.`)
  return undefined
}

export function isPerson({ name, role }: Person): boolean {
  try {
    checkAct({ actor: name, reason: role })
    return role === 'viewer' || role === 'operator'
  } catch {
    return false
  }
}

/**
 * The header alone is not enough, because the application's CORS middleware may let other origins send it. Browsers send
 * `Sec-Fetch-Site` only over HTTPS and to localhost.
 */
export function isFromPage({ method, header, hasCors }: Incoming): boolean {
  if (method !== 'POST' || header('effectively-once-console') !== '1') return false
  const site = header('sec-fetch-site')
  if (site !== undefined) return site === 'same-origin'
  const host = /^https?:\/\/(.+)$/.exec(header('origin') ?? '')?.[1]
  // If CORS allows it, the script of another origin can write X-Forwarded-Host itself.
  const forwarded = hasCors ? undefined : header('x-forwarded-host')?.split(',')[0]?.trim()
  return host !== undefined && [header('host'), forwarded].some((own) => own?.toLowerCase() === host)
}
