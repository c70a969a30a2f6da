/** Signs posts as the providers' documents describe it, without the code under test. */
import { createHmac } from 'node:crypto'

export interface Post {
  readonly headers: Record<string, string>
  readonly body: string
}

export const SECRET = 'whsec_c2VjcmV0LW9mLXRoZS10ZXN0cw=='
export const ADYEN_KEY: string = 'ab12'.repeat(16)

export const seconds = (): number => Math.floor(Date.now() / 1000)

export const hmac = (key: string | Buffer, text: string, encoding: 'hex' | 'base64' = 'hex', hash = 'sha256'): string =>
  createHmac(hash, key).update(text).digest(encoding)

export function stripePost(event: object, options: { secret?: string; time?: number } = {}): Post {
  const { secret = SECRET, time = seconds() } = options
  const body = JSON.stringify({ object: 'event', type: 'paid', ...event }, null, 2)
  const signature = `t=${time},v1=${hmac(secret, `${time}.${body}`)}`
  return { body, headers: { 'content-type': 'application/json', 'stripe-signature': signature } }
}

export function githubPost(id: string, type: string, body: string): Post {
  const signature = `sha256=${hmac(SECRET, body)}`
  return { body, headers: { 'x-hub-signature-256': signature, 'x-github-delivery': id, 'x-github-event': type } }
}

export function slackPost(body: string, time: number = seconds()): Post {
  const signature = `v0=${hmac(SECRET, `v0:${time}:${body}`)}`
  return { body, headers: { 'x-slack-signature': signature, 'x-slack-request-timestamp': String(time) } }
}

export function standardPost(family: string, id: string, body: string): Post {
  const time = seconds()
  const signature = hmac(Buffer.from(SECRET.slice(6), 'base64'), `${id}.${time}.${body}`, 'base64')
  const headers = { [`${family}-id`]: id, [`${family}-timestamp`]: String(time) }
  return { body, headers: { ...headers, [`${family}-signature`]: `v1,AAAA v1,${signature}` } }
}

export function adyenItem(pspReference: string, success = 'true'): object {
  const text = `${pspReference}::Shop:order-1:990:EUR:CAPTURE:${success}`
  return {
    pspReference,
    merchantAccountCode: 'Shop',
    merchantReference: 'order-1',
    amount: { value: 990, currency: 'EUR' },
    eventCode: 'CAPTURE',
    success,
    additionalData: { hmacSignature: hmac(Buffer.from(ADYEN_KEY, 'hex'), text, 'base64') },
  }
}

export function adyenPost(...items: readonly object[]): Post {
  const notificationItems = items.map((item) => ({ NotificationRequestItem: item }))
  return { headers: {}, body: JSON.stringify({ live: 'true', notificationItems }) }
}
