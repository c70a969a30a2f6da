/**
 * Form refusal: a problem as a browser can show it. If the entries may be sent again, the page has them and the right key.
 *
 * @module
 */

import { hash, randomUUID } from '../../shared/crypto.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { describe } from '../../shared/options.ts'
import type { Exchange, Instead, RequestBody } from '../exchange.ts'
import { awaitHook } from '../hooks.ts'
import type { FormRefusal } from '../options.ts'
import type { Policy } from '../policy.ts'
import { type FormEntry, isFormRequest } from '../request/form-entries.ts'
import { fingerprintOfRequest } from '../request/operation-identity.ts'
import { requestHeader } from '../request/read-header.ts'
import { REFUSAL } from '../response/custom-error-format.ts'
import type { ProblemResponse } from '../response/problem.ts'
import { type HeaderList, NO_BODY } from '../response/response.ts'
import { pageOf, wordsOf } from './page.ts'

type Head = Pick<Exchange<unknown, unknown>, 'headers'>

/** A form as it was sent. */
interface SentForm {
  readonly key: string | undefined
  readonly entries: readonly FormEntry[] | undefined
  readonly body: RequestBody
}

const ADDRESS = /^(?:\/(?![/\\])|https?:\/\/)[!-~]*$/
/** No other site may show the button of our page in a frame. */
const POLICY: HeaderList = [['content-security-policy', "default-src 'none'; frame-ancestors 'none'"]]

/** A script that sends the form and asks for JSON gets problems, as on other routes. */
export function wantsPage({ form }: Policy<never>, { headers }: Head): boolean {
  if (form === undefined || !isFormRequest(headers)) return false
  const accepted = requestHeader(headers, 'accept') ?? ''
  return accepted.includes('text/html') || !accepted.includes('json')
}

/** Our page for a form that could not be read, and so cannot be offered again. */
export function plainPage(problem: ProblemResponse): Instead {
  return answerOf(problem, pageOf(problem.facts, undefined), POLICY)
}

/** Does not reject: if the route's page fails, the person gets ours. */
export async function formPage<Req>(
  policy: Policy<Req>,
  exchange: Exchange<unknown, Req>,
  problem: ProblemResponse,
  sent: SentForm,
): Promise<Instead> {
  const { resource } = problem.facts
  if (resource !== undefined && ADDRESS.test(resource)) {
    const headers: HeaderList = [...headersOf(problem), ['location', resource]]
    return { kind: 'instead', isRefusal: true, response: { status: 303, headers, body: NO_BODY } }
  }
  const name = policy.keyField ?? ''
  const canRepeat = isFromOwnPage(exchange) && sent.entries?.every(({ kind }) => kind !== 'bytes') === true
  const entries = canRepeat ? (sent.entries ?? []).filter((entry) => entry.name !== name) : []
  const key = canRepeat ? nextKey(policy, exchange, problem, sent) : undefined
  const refusal = refusalOf(problem, key, entries)
  const own = await ownPage(policy, exchange, refusal)
  if (own !== undefined) return answerOf(problem, own, [])
  const isMultipart = /^multipart/i.test(requestHeader(exchange.headers, 'content-type') ?? '')
  const again = key === undefined ? undefined : [{ kind: 'text', name, value: key } as const, ...entries]
  return answerOf(problem, pageOf(refusal, again && { entries: again, isMultipart }), POLICY)
}

/** undefined: the entries must not be sent again. */
function nextKey<Req>(
  policy: Policy<Req>,
  exchange: Exchange<unknown, Req>,
  { facts }: ProblemResponse,
  { key, body }: SentForm,
): string | undefined {
  if (facts.retryable) return key
  if (!facts.safeNewKey && facts.code !== 'IDEMPOTENCY_KEY_REUSED') return undefined
  if (key === undefined || facts.code === 'IDEMPOTENCY_KEY_INVALID') return randomUUID()
  // Not random: after going back, the person may get this page and confirm it a second time.
  const { value } = fingerprintOfRequest(policy, exchange, body)
  return hash('sha256', Buffer.concat([value, Buffer.from(key)]), 'hex').slice(0, 32)
}

/** The entries of another site must not get a button here, which would send them with this site's origin and cookies. */
function isFromOwnPage({ headers }: Head): boolean {
  const site = requestHeader(headers, 'sec-fetch-site')
  if (site !== undefined) return site === 'same-origin'
  const origin = requestHeader(headers, 'origin')
  return origin === undefined || origin.replace(/^https?:\/\//, '') === requestHeader(headers, 'host')
}

function refusalOf(
  { status, facts }: ProblemResponse,
  key: string | undefined,
  entries: readonly FormEntry[],
): FormRefusal {
  const { code, retryable } = facts
  const { title, text } = wordsOf(code, retryable)
  const fields = new URLSearchParams()
  for (const entry of entries) if (entry.kind === 'text') fields.append(entry.name, entry.value)
  return { code, status, retryable, message: `${title}. ${text}`, key, fields }
}

async function ownPage<Req>(
  policy: Policy<Req>,
  exchange: Exchange<unknown, Req>,
  refusal: FormRefusal,
): Promise<string | undefined> {
  try {
    const page: unknown = await awaitHook(policy, policy.form?.page?.(refusal, exchange.request))
    if (page === undefined || typeof page === 'string') return page
    throw inOwnWords(new TypeError(`form.page must return HTML as text, got ${describe(page)}`))
  } catch (error) {
    if (refusal.status >= 500) policy.warnings.alsoFailed('form.page', error, exchange)
    else policy.warnings.failed(error, exchange)
    return undefined
  }
}

function answerOf(problem: ProblemResponse, page: string, more: HeaderList): Instead {
  const headers: HeaderList = [['content-type', 'text/html; charset=utf-8'], ...headersOf(problem), ...more]
  return { kind: 'instead', isRefusal: true, response: { status: problem.status, headers, body: Buffer.from(page) } }
}

function headersOf({ headers, facts }: ProblemResponse): HeaderList {
  return [...headers.filter(([name]) => name !== 'content-type'), [REFUSAL, facts.code]]
}
