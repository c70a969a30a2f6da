/**
 * Real clients, each with the `call` that the table in docs/jobs/steps.md shows. Every client gets the address of its stand-in
 * (test/support/client-stand-in.ts) and a dummy credential.
 */
import { createOpenAI } from '@ai-sdk/openai'
import Anthropic from '@anthropic-ai/sdk'
import { SESv2Client, SendEmailCommand } from '@aws-sdk/client-sesv2'
import { BrevoClient } from '@getbrevo/brevo'
import { Client as Notion } from '@notionhq/client'
import { Octokit } from '@octokit/core'
import sendgridMail from '@sendgrid/mail'
import { LogLevel, WebClient } from '@slack/web-api'
import { createClient } from '@supabase/supabase-js'
import { generateText, type LanguageModel, streamText } from 'ai'
import axios from 'axios'
import got from 'got'
import { Api } from 'grammy'
import ky from 'ky'
import Mailgun from 'mailgun.js'
import Mailjet from 'node-mailjet'
import nodemailer from 'nodemailer'
import OpenAI from 'openai'
import openapiFetch from 'openapi-fetch'
import { ServerClient } from 'postmark'
import { Resend } from 'resend'
import Stripe from 'stripe'
import superagent from 'superagent'
import twilio from 'twilio'
import type { Client, Connection, Failure, Reply } from '../../test/support/client-stand-in.ts'

/** It must reach no stored result and no log. */
export const SECRET = 'dummy-credential'
const authorization = `Bearer ${SECRET}`
const headersWith = (key: string) => ({ authorization, 'idempotency-key': key })

/** @param refusal - The status with which the service refuses a request. */
function replies(refusal: number, success: unknown, failed: (status: number) => unknown) {
  return (failure: Failure | undefined): Reply => {
    if (failure === undefined) return { status: 200, body: success }
    const status = failure === 'refusal' ? refusal : Number(failure)
    return { status, body: failed(status), ...(status === 429 && { headers: { 'retry-after': '1' } }) }
  }
}

const plain = replies(422, { id: 'm1' }, () => ({ error: { type: 'api_error', message: 'No' } }))

const RESEND_NAMES: Record<number, string> = {
  401: 'missing_api_key',
  422: 'validation_error',
  429: 'rate_limit_exceeded',
}
const ofResend = replies(422, { id: 'm1' }, (statusCode) => ({
  statusCode,
  name: RESEND_NAMES[statusCode] ?? 'application_error',
  message: 'No',
}))

const ofPostgrest = replies(400, 1, () => ({ code: 'P0001', message: 'No', details: null, hint: null }))

const SES_ERRORS = {
  refusal: [400, 'MessageRejected'],
  401: [403, 'UnrecognizedClientException'],
  429: [400, 'LimitExceededException'],
  500: [500, 'InternalFailure'],
} as const

const SLACK_ERRORS = { refusal: 'channel_not_found', 401: 'invalid_auth', 429: 'ratelimited', 500: 'internal_error' }
const SLACK_KINDS: Record<string, 'refused' | 'transient'> = { channel_not_found: 'refused', invalid_auth: 'transient' }

const ANTHROPIC_ERRORS: Record<number, string> = {
  400: 'invalid_request_error',
  401: 'authentication_error',
  429: 'rate_limit_error',
}
const MESSAGE = { id: 'msg_1', type: 'message', role: 'assistant', usage: { input_tokens: 1, output_tokens: 1 } }
const ofAnthropic = (success: unknown) =>
  replies(400, success, (status) => ({
    type: 'error',
    error: { type: ANTHROPIC_ERRORS[status] ?? 'api_error', message: 'No' },
  }))
const ofOpenai = (success: unknown) => replies(400, success, () => ({ error: { type: 'api_error', message: 'No' } }))

const events = (...all: readonly Record<string, unknown>[]) =>
  all
    .map((data) => `${'type' in data ? `event: ${String(data['type'])}\n` : ''}data: ${JSON.stringify(data)}\n\n`)
    .join('')

const chunks = events(
  { id: 'c1', choices: [{ index: 0, delta: { content: 'Hello' } }] },
  { id: 'c1', choices: [{ index: 0, delta: {}, finish_reason: 'stop' }] },
)

function anthropicAt({ url, retries }: Connection) {
  const message = { model: 'model', max_tokens: 16, messages: [{ role: 'user' as const, content: 'Greet' }] }
  return {
    message,
    anthropic: new Anthropic({ apiKey: SECRET, baseURL: url.origin, ...(!retries && { maxRetries: 0 }) }),
  }
}

const modelAt = (url: URL) => createOpenAI({ apiKey: SECRET, baseURL: url.origin }).chat('model')

// #region stream-text
async function ask(model: LanguageModel, prompt: string, signal: AbortSignal) {
  const result = streamText({ model, prompt, abortSignal: signal, maxRetries: 0, onError() {} })
  for await (const part of result.stream) {
    if (part.type === 'error') throw part.error
  }
  return await result.text
}
// #endregion

/** Calls whose results cannot be stored. */
export const UNREAD_STREAMS: Readonly<Record<string, Client>> = {
  ai: {
    takesKeys: false,
    reply: ofOpenai(chunks),
    connect:
      ({ url }) =>
      () =>
        streamText({ model: modelAt(url), prompt: 'Greet', maxRetries: 0, onError() {} }),
  },
  '@anthropic-ai/sdk': {
    takesKeys: false,
    reply: ofAnthropic(events({ type: 'message_stop' })),
    connect(connection) {
      const { anthropic, message } = anthropicAt(connection)
      return () => anthropic.messages.create({ ...message, stream: true })
    },
  },
}

function supabaseAt(url: URL) {
  return createClient(url.origin, SECRET, { auth: { persistSession: false, autoRefreshToken: false } })
}

export const CLIENTS: Readonly<Record<string, Client>> = {
  resend: {
    takesKeys: true,
    reply: ofResend,
    connect({ url }) {
      const resend = new Resend(SECRET, { baseUrl: url.origin })
      return (mail, { idempotencyKey }) => resend.emails.send(mail, { idempotencyKey })
    },
  },
  'resend, thrown': {
    takesKeys: true,
    reply: ofResend,
    connect({ url }) {
      const resend = new Resend(SECRET, { baseUrl: url.origin })
      return async (mail, { idempotencyKey }) => {
        const { data, error } = await resend.emails.send(mail, { idempotencyKey })
        // oxlint-disable-next-line typescript/only-throw-error -- Resend's error is a plain object.
        if (error) throw error
        return data
      }
    },
  },
  nodemailer: {
    takesKeys: false,
    reply: 'smtp',
    connect({ url }) {
      const auth = { user: 'shop', pass: SECRET }
      const transport = nodemailer.createTransport({ host: url.hostname, port: Number(url.port), auth })
      return (mail) => transport.sendMail(mail)
    },
  },
  '@sendgrid/mail': {
    takesKeys: false,
    reply: replies(400, {}, () => ({ errors: [{ message: 'No', field: null }] })),
    connect({ url }) {
      const sendgrid: typeof sendgridMail = new (Reflect.get(sendgridMail, 'MailService'))()
      sendgrid.setApiKey(`SG.${SECRET}`)
      Reflect.get(sendgrid, 'client').setDefaultRequest('baseUrl', url.origin)
      return (mail) => sendgrid.send(mail)
    },
  },
  postmark: {
    hidesCause: true,
    takesKeys: false,
    reply: replies(422, { ErrorCode: 0, Message: 'OK', MessageID: 'm1' }, (status) => ({
      ErrorCode: { 401: 10, 422: 300 }[status] ?? 0,
      Message: 'No',
    })),
    connect({ url }) {
      const postmark = new ServerClient(SECRET, { useHttps: false, requestHost: url.host })
      return ({ from, to, subject, text }) => {
        const mail = { From: from, To: to, Subject: subject, TextBody: text }
        return postmark.sendEmail(mail)
      }
    },
  },
  'mailgun.js': {
    takesKeys: false,
    reply: replies(400, { id: 'm1', message: 'Queued' }, () => ({ message: 'No' })),
    connect({ url }) {
      const mailgun = new Mailgun(FormData).client({ username: 'api', key: SECRET, url: url.origin })
      const domain = 'example.com'
      return (mail) => mailgun.messages.create(domain, mail)
    },
  },
  '@aws-sdk/client-sesv2': {
    takesKeys: false,
    reply(failure) {
      if (failure === undefined) return { status: 200, body: { MessageId: 'm1' } }
      const [status, type] = SES_ERRORS[failure]
      return { status, headers: { 'x-amzn-errortype': type }, body: { message: 'No' } }
    },
    connect({ url, retries }) {
      const ses = new SESv2Client({
        endpoint: url.origin,
        region: 'eu-west-1',
        defaultsMode: 'standard',
        credentials: { accessKeyId: SECRET, secretAccessKey: SECRET },
        ...(!retries && { maxAttempts: 1 }),
      })
      return ({ from, to, subject, text }) => {
        const Simple = { Subject: { Data: subject }, Body: { Text: { Data: text } } }
        const mail = { FromEmailAddress: from, Destination: { ToAddresses: [to] }, Content: { Simple } }
        return ses.send(new SendEmailCommand(mail))
      }
    },
  },
  '@getbrevo/brevo': {
    takesKeys: false,
    reply: replies(400, { messageId: 'm1' }, () => ({ code: 'invalid_parameter', message: 'No' })),
    connect({ url, retries }) {
      const brevo = new BrevoClient({ apiKey: SECRET, baseUrl: url.origin, ...(!retries && { maxRetries: 0 }) })
      return ({ from, to, subject, text }) => {
        const mail = { sender: { email: from }, to: [{ email: to }], subject, textContent: text }
        return brevo.transactionalEmails.sendTransacEmail(mail)
      }
    },
  },
  'node-mailjet': {
    takesKeys: false,
    reply: replies(400, { Messages: [{ Status: 'success' }] }, (StatusCode) => ({ StatusCode, ErrorMessage: 'No' })),
    connect({ url }) {
      const mailjet = new Mailjet.Client({ apiKey: SECRET, apiSecret: SECRET, config: { host: url.host } })
      // The client has no option for plain HTTP.
      Object.assign(Mailjet.Request, { protocol: 'http://' })
      return (mail) => mailjet.post('send', { version: 'v3.1' }).request({ Messages: [mail] })
    },
  },
  twilio: {
    takesKeys: false,
    reply: replies(400, { sid: 'SM1', status: 'queued', error_code: null }, (status) => ({
      code: status === 400 ? 21_211 : 20_000 + status,
      message: 'No',
      status,
    })),
    connect({ url }) {
      const client = twilio(`AC${'0'.repeat(32)}`, SECRET)
      client.api.baseUrl = url.origin
      return ({ text }) => {
        const message = { from: '+15005550006', to: '+15005550009', body: text }
        return client.messages.create(message)
      }
    },
  },
  '@slack/web-api': {
    classify: (error) => SLACK_KINDS[(error as { data?: { error: string } }).data?.error ?? ''],
    takesKeys: false,
    reply(failure) {
      if (failure === undefined) return { status: 200, body: { ok: true, ts: '1.2' } }
      const status = failure === '429' || failure === '500' ? Number(failure) : 200
      return {
        status,
        headers: failure === '429' ? { 'retry-after': '1' } : {},
        body: { ok: false, error: SLACK_ERRORS[failure] },
      }
    },
    connect({ url, retries }) {
      const once = { retryConfig: { retries: 0 }, rejectRateLimitedCalls: true }
      const slack = new WebClient(SECRET, { slackApiUrl: url.href, logLevel: LogLevel.ERROR, ...(!retries && once) })
      return ({ text }) => {
        const message = { channel: 'C1', text }
        return slack.chat.postMessage(message)
      }
    },
  },
  grammy: {
    hangsOnCut: true,
    takesKeys: false,
    reply: replies(400, { ok: true, result: { message_id: 1 } }, (status) => ({
      ok: false,
      error_code: status,
      description: 'No',
      ...(status === 429 && { parameters: { retry_after: 1 } }),
    })),
    connect({ url }) {
      const api = new Api(SECRET, { apiRoot: url.origin })
      const chat = 7
      return ({ text }) => api.sendMessage(chat, text)
    },
  },
  stripe: {
    takesKeys: true,
    reply: replies(402, { id: 'ch_1' }, (status) => ({ error: { type: status === 402 ? 'card_error' : 'api_error' } })),
    connect({ url, retries }) {
      const address = { host: url.hostname, port: url.port, protocol: 'http', telemetry: false } as const
      const once = { maxNetworkRetries: 0, httpClient: Stripe.createFetchHttpClient() }
      const stripe = new Stripe(SECRET, { ...address, ...(!retries && once) })
      const charge = { amount: 4_200, currency: 'eur' }
      return (_, { idempotencyKey }) => stripe.charges.create(charge, { idempotencyKey })
    },
  },
  openai: {
    takesKeys: false,
    reply: replies(400, { id: 'batch_1' }, () => ({
      error: { type: 'invalid_request_error', message: `No ${SECRET}` },
    })),
    connect({ url, retries }) {
      const openai = new OpenAI({ apiKey: SECRET, baseURL: url.origin, ...(!retries && { maxRetries: 0 }) })
      const batch = { input_file_id: 'file-1', endpoint: '/v1/responses', completion_window: '24h' } as const
      return () => openai.batches.create(batch)
    },
  },
  '@anthropic-ai/sdk': {
    takesKeys: false,
    reply: ofAnthropic({ ...MESSAGE, content: [{ type: 'text', text: 'Hello' }] }),
    result: { content: [{ text: 'Hello' }] },
    connect(connection) {
      const { anthropic, message } = anthropicAt(connection)
      return (_, { signal }) => anthropic.messages.create(message, { signal })
    },
  },
  '@anthropic-ai/sdk, streamed': {
    takesKeys: false,
    reply: ofAnthropic(
      events(
        { type: 'message_start', message: { ...MESSAGE, content: [] } },
        { type: 'content_block_start', index: 0, content_block: { type: 'text', text: '' } },
        { type: 'content_block_delta', index: 0, delta: { type: 'text_delta', text: 'Hello' } },
        { type: 'content_block_stop', index: 0 },
        { type: 'message_stop' },
      ),
    ),
    result: { content: [{ text: 'Hello' }] },
    connect(connection) {
      const { anthropic, message } = anthropicAt(connection)
      return (_, { signal }) => anthropic.messages.stream(message, { signal }).finalMessage()
    },
  },
  ai: {
    takesKeys: false,
    reply: ofOpenai({
      id: 'c1',
      choices: [{ index: 0, message: { role: 'assistant', content: 'Hello' }, finish_reason: 'stop' }],
      usage: { prompt_tokens: 1, completion_tokens: 2 },
    }),
    result: { text: 'Hello', usage: { outputTokens: 2 }, finalStep: { text: 'Hello' }, steps: [{ text: 'Hello' }] },
    connect({ url, retries }) {
      const model = modelAt(url)
      if (retries) return ({ text: prompt }) => generateText({ model, prompt })
      return ({ text: prompt }, { signal }) => generateText({ model, prompt, abortSignal: signal, maxRetries: 0 })
    },
  },
  'ai, streamed': {
    takesKeys: false,
    reply: ofOpenai(chunks),
    result: 'Hello',
    connect:
      ({ url }) =>
      ({ text }, { signal }) =>
        ask(modelAt(url), text, signal),
  },
  'ai, with a stream that hides its errors': {
    takesKeys: false,
    hidesCause: true,
    ignoresCut: true,
    reply: ofOpenai(chunks),
    result: 'Hello',
    connect:
      ({ url }) =>
      async ({ text: prompt }) => {
        const { textStream } = streamText({ model: modelAt(url), prompt, maxRetries: 0, onError() {} })
        return (await Array.fromAsync(textStream)).join('')
      },
  },
  '@octokit/core': {
    ignoresCut: true,
    takesKeys: false,
    reply: replies(422, { id: 1 }, () => ({ message: 'No', errors: [{ code: 'invalid' }] })),
    connect({ url }) {
      const octokit = new Octokit({ auth: SECRET, baseUrl: url.origin })
      const issue = { owner: 'shop', repo: 'shop', title: 'Order' }
      return () => octokit.request('POST /repos/{owner}/{repo}/issues', issue)
    },
  },
  '@notionhq/client': {
    takesKeys: false,
    reply: replies(400, { object: 'page', id: 'p1' }, (status) => ({
      object: 'error',
      status,
      code: { 400: 'validation_error', 401: 'unauthorized', 429: 'rate_limited' }[status] ?? 'internal_server_error',
      message: 'No',
    })),
    connect({ url, retries }) {
      const notion = new Notion({ auth: SECRET, baseUrl: url.origin, logger() {}, ...(!retries && { retry: false }) })
      const page = { parent: { page_id: 'p0' }, properties: {} }
      return () => notion.pages.create(page)
    },
  },
  '@supabase/supabase-js': {
    takesKeys: false,
    reply: ofPostgrest,
    connect({ url }) {
      const supabase = supabaseAt(url)
      const name = 'mail'
      return (body) => supabase.rpc(name, body)
    },
  },
  '@supabase/supabase-js, thrown': {
    takesKeys: false,
    reply: ofPostgrest,
    connect({ url }) {
      const supabase = supabaseAt(url)
      return async (body) => {
        const { data, error } = await supabase.rpc('mail', body)
        if (error) throw error
        return data
      }
    },
  },
  '@supabase/supabase-js, a function': {
    takesKeys: false,
    reply: plain,
    connect({ url }) {
      const supabase = supabaseAt(url)
      const name = 'mail'
      return (body) => supabase.functions.invoke(name, { body })
    },
  },
  fetch: {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url }) =>
      (mail, { idempotencyKey, signal }) => {
        const [method, headers, body] = ['POST', headersWith(idempotencyKey), JSON.stringify(mail)]
        return fetch(url, { method, headers, body, signal })
      },
  },
  'fetch, with its own json()': {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url }) =>
      async (mail, { idempotencyKey, signal }) => {
        const headers = headersWith(idempotencyKey)
        const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(mail), signal })
        return response.ok ? response.json() : response
      },
  },
  'fetch, with an error of its own': {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url }) =>
      async (_, { idempotencyKey }) => {
        const response = await fetch(url, { method: 'POST', headers: headersWith(idempotencyKey) })
        if (!response.ok) throw new Error('the mail was not sent')
        return await response.json()
      },
  },
  'fetch, with the body of any status': {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url }) =>
      async (_, { idempotencyKey }) =>
        await (await fetch(url, { method: 'POST', headers: headersWith(idempotencyKey) })).json(),
  },
  axios: {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url: { href: url } }) =>
      (body, { idempotencyKey, signal }) => {
        const headers = headersWith(idempotencyKey)
        return axios.post(url, body, { headers, signal })
      },
  },
  'axios, which accepts every status, on fetch': {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url }) =>
      (body, { idempotencyKey }) =>
        axios.post(url.href, body, { headers: headersWith(idempotencyKey), adapter: 'fetch', validateStatus: null }),
  },
  'axios, with its error returned': {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url }) =>
      (body, { idempotencyKey }) =>
        axios.post(url.href, body, { headers: headersWith(idempotencyKey) }).then(
          ({ data }) => ({ data, error: null }),
          (error: unknown) => ({ data: null, error }),
        ),
  },
  'axios, with an error of its own': {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url }) =>
      async (body, { idempotencyKey }) => {
        const { status } = await axios.post(url.href, body, {
          headers: headersWith(idempotencyKey),
          validateStatus: null,
        })
        if (status !== 200) throw new Error('the mail was not sent')
      },
  },
  got: {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url }) =>
      (json, { idempotencyKey, signal }) => {
        const headers = headersWith(idempotencyKey)
        return got.post(url, { json, headers, signal }).json()
      },
  },
  'got, which accepts every status of a PUT': {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url, retries }) =>
      (json, { idempotencyKey }) =>
        got.put(url, {
          json,
          headers: headersWith(idempotencyKey),
          throwHttpErrors: false,
          ...(!retries && { retry: { limit: 0 } }),
        }),
  },
  ky: {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url }) =>
      (json, { idempotencyKey, signal }) => {
        const headers = headersWith(idempotencyKey)
        return ky.post(url, { json, headers, signal }).json()
      },
  },
  superagent: {
    takesKeys: true,
    reply: plain,
    connect:
      ({ url: { href: url } }) =>
      (body, { idempotencyKey }) => {
        const headers = headersWith(idempotencyKey)
        return superagent.post(url).set(headers).send(body)
      },
  },
  'openapi-fetch': {
    takesKeys: true,
    reply: plain,
    connect({ url }) {
      const client = openapiFetch<{ '/mails': { post: { requestBody: { content: { 'application/json': object } } } } }>(
        {
          baseUrl: url.origin,
        },
      )
      const path = '/mails'
      return (body, { idempotencyKey, signal }) => {
        const headers = headersWith(idempotencyKey)
        return client.POST(path, { body, headers, signal })
      }
    },
  },
}
