/** Forms: stored cookies, the parsers and sessions of frameworks, failures and wrong options. */
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import { createRequire } from 'node:module'
import express, { type RequestHandler } from 'express'
import { afterEach, expect, test, vi } from 'vitest'
import { idempotency as onExpress } from '../../../src/adapters/frameworks/express/index.ts'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { idempotency as onHono } from '../../../src/adapters/frameworks/hono/index.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { type RouteOptions } from '../../../src/http/options.ts'
import { createOnce, OnceError, type Warning } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { listen } from '../../support/http/adapters/node.ts'
import { Latch } from '../../support/http/latch.ts'
import { Hono } from '../../support/http/vendors.ts'

afterEach(() => vi.useRealTimers())

const scope = () => 'acme'
const FORM = { scope, form: true, writes: 'none' } as const
const DOUBLE_SUBMIT = { form: false, required: false, doubleSubmitMs: 1_000 } as const

function shop(options: Omit<RouteOptions<Request>, 'scope' | 'operation'> = {}) {
  const store = memory()
  const codes: string[] = []
  const once = createOnce({ store, onEvent: ({ code }: Warning) => codes.push(code) })
  const seen = { runs: 0 }
  const route = idempotency(once, { ...FORM, operation: 'POST /pay', ...options }, () => {
    seen.runs += 1
    return new Response(null, { status: 303, headers: { location: '/done', 'set-cookie': 'session=s3cret' } })
  })
  const submit = (body: string, ofBrowser: Record<string, string> = {}) => {
    const headers = { 'content-type': 'application/x-www-form-urlencoded', ...ofBrowser }
    return route(new Request('http://127.0.0.1/pay', { method: 'POST', headers, body }))
  }
  return { store, once, codes, seen, submit }
}

function upload(key: string, content: string): RequestInit {
  const body = new FormData()
  body.append('idempotency_key', key)
  body.append('scan', new Blob([content]), 'a.txt')
  return { method: 'POST', body, redirect: 'manual' }
}

test('T2: the cookies of a form are not readable in the record, and are repeated for one minute only', async () => {
  const { store, submit } = shop()
  const key = randomUUID()
  await submit(`idempotency_key=${key}`)
  const record = await store.operations.lookup(identify(['acme', 'POST /pay'], key).id)
  const stored = Buffer.from((record as { response: Uint8Array }).response).toString()
  const [, sealed = ''] = /"idempotency-cookies","(.*?)"/.exec(stored) ?? []
  expect(sealed).not.toBe('')
  expect(stored + Buffer.from(sealed, 'base64').toString()).not.toContain('s3cret')
  expect((await submit(`idempotency_key=${key}`)).headers.get('set-cookie')).toBe('session=s3cret')

  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 61_000 })
  const { headers } = await submit(`idempotency_key=${key}`)
  expect([headers.get('location'), headers.get('set-cookie')]).toEqual(['/done', null])
})

test.each(['order-7', '2026-12-25T10:00:00.000Z', '{{ idempotency_key }}', '00000000-0000-0000-0000-000000000000'])(
  'T2: the key %s could be guessed, so it stores no cookies',
  async (key) => {
    const { submit } = shop()
    await submit(`idempotency_key=${key}`)
    expect((await submit(`idempotency_key=${key}`)).headers.get('set-cookie')).toBeNull()
  },
)

test.each(['atomic', 'run'] as const)(
  'T2: in mode %s, another browser with the same key gets no cookies, and a newer cookie is not replaced',
  async (mode) => {
    const { submit } = shop({ mode, writes: undefined })
    const body = `idempotency_key=${randomUUID()}`
    const cookieFor = async (cookie: string, agent = 'Firefox') =>
      (await submit(body, { cookie, 'user-agent': agent })).headers.get('set-cookie')
    await cookieFor('session=ann; _ga=1')
    expect(await cookieFor('_ga=2; session=ann')).toBe('session=s3cret')
    const others = [cookieFor('session=bob; _ga=1'), cookieFor('_ga=1'), cookieFor('session=ann; _ga=1', 'Safari')]
    expect(await Promise.all(others)).toEqual([null, null, null])
  },
)

test('the key of a form is never markup, so a page can hold it as it is', async () => {
  const { submit, seen } = shop()
  for (const key of ['"><script>', "' onfocus='", '&quot;']) {
    const refused = await submit(`idempotency_key=${encodeURIComponent(key)}`)
    expect(refused.headers.get('idempotency-refusal')).toBe('IDEMPOTENCY_KEY_INVALID')
  }
  expect(seen.runs).toBe(0)
})

test('T2: our page asks for passwords and card data again instead of holding them', async () => {
  const secrets = ['password', 'user[password_confirmation]', 'newPassword2', 'card[number]', 'cardNumber', 'cc-csc']
  secrets.push(
    'pass',
    'pin',
    'otp_code',
    'pan',
    'cvn',
    'cvv2',
    'card_code',
    'passwordOld',
    'password[first]',
    'PASSWORD_NEW',
    'psw-repeat',
    'otp_attempt',
    'sms_code',
    'security_answer',
    'apiKey',
  )
  const others = {
    reset_password_token: 'a1b2',
    show_password: 'on',
    old_password: '',
    number: '17',
    pin_id: '7',
    bypass: 'x',
  }
  const entries = new URLSearchParams({ ...Object.fromEntries(secrets.map((name) => [name, 's3cret'])), ...others })
  const page = await (await shop().submit(entries.toString())).text()
  expect(page).not.toContain('s3cret')
  for (const name of secrets) expect(page).toContain(`<input type="password" name="${name}" required>`)
  for (const [name, value] of Object.entries(others)) expect(page).toContain(`name="${name}" value="${value}"`)
})

test.each([
  ['a form with a key', {}, false],
  ['a double submit', DOUBLE_SUBMIT, true],
  ['a double submit that ignores it', { ...DOUBLE_SUBMIT, ignoreMembers: ['password'] }, false],
])('T4: %s reports whether its password is hashed without secrets', async (_, options, isHashed) => {
  const { submit, codes } = shop(options)
  await submit(`idempotency_key=${randomUUID()}&name=ada`)
  expect(codes).not.toContain('form-secret-hashed')
  for (const password of ['tea', 'jam']) await submit(`idempotency_key=${randomUUID()}&password=${password}`)
  expect(codes.filter((code) => code === 'form-secret-hashed')).toHaveLength(isHashed ? 1 : 0)
})

test('T4: a field whose name says little is asked for again if it holds a card number, also in a multipart form', async () => {
  const body = new FormData()
  const fields = { number: '4242 4242 4242 4242', card: '378282246310005', order_number: '4242424242424241', pin: 's3' }
  for (const [name, value] of Object.entries(fields)) body.append(name, value)
  const sent = new Response(body)
  const type = { 'content-type': sent.headers.get('content-type') ?? '' }
  const page = await (await shop().submit(await sent.text(), type)).text()
  expect([...page.matchAll(/value="(.*?)"/g)].map(([, value]) => value)).toEqual([
    expect.stringMatching(/^[\da-f-]{36}$/),
    fields.order_number,
  ])
})

test.each<[object, string[] | undefined, boolean]>([
  [{ password: 'tea' }, undefined, true],
  [{ payments: [{ card: { cvc: 123 } }] }, undefined, true],
  [{ address: { pincode: '560001' }, billingPinCode: 110001 }, undefined, false],
  [{ pincode: '1234' }, undefined, true],
  [{ card: { pin_code: '560001' } }, undefined, true],
  [{ user: { password: 'tea' } }, ['user.password'], false],
  [{ password: null, pass: true, card: 'tok_1', pin: { id: 'p7' } }, undefined, false],
])('T4: the JSON body %j with ignoreMembers %j reports a hashed secret: %s', async (json, ignoreMembers, isHashed) => {
  const { submit, codes } = shop({ ...DOUBLE_SUBMIT, ignoreMembers })
  await submit(JSON.stringify(json), { 'content-type': 'application/json' })
  expect(codes.includes('form-secret-hashed')).toBe(isHashed)
})

test.each([
  ['application/json', '{"ann@example.com":{"cvc":123}}', 'card data in the field "cvc". A'],
  ['application/x-www-form-urlencoded', 'pincode=560001&user[pin]=1234', 'card data in the field "user[pin]". A'],
  ['application/json', '{"a\\npassword":"tea"}', 'card data. A'],
])('T4: the warning for %s %s names the field, if its name is plain', async (type, body, words) => {
  const messages: string[] = []
  const once = createOnce({ store: memory(), onEvent: ({ message }: Warning) => messages.push(message) })
  const route = idempotency(once, { ...FORM, ...DOUBLE_SUBMIT, operation: 'POST /pay' }, () => new Response())
  const headers = { 'content-type': type }
  await route(new Request('http://127.0.0.1/pay', { method: 'POST', headers, body }))
  expect(messages.join()).toContain(words)
})

test('T4: a route that has served many JSON bodies still reports a secret that keeps coming', async () => {
  const { submit, codes } = shop(DOUBLE_SUBMIT)
  const send = (body: string) => submit(body, { 'content-type': 'application/json' })
  for (let sent = 0; sent < 200; sent++) await send(sent < 100 ? '{}' : '{"password":"tea"}')
  expect(codes).toContain('form-secret-hashed')
})

test('a form is refused above 10,000 fields, and a file with as many ampersands is not', async () => {
  const { submit, seen } = shop()
  const withFields = async (count: number) =>
    (await submit(`idempotency_key=${randomUUID()}${'&a=1'.repeat(count - 1)}`)).status
  const file = new Request('http://127.0.0.1/pay', upload(randomUUID(), '&'.repeat(20_000)))
  const uploaded = await submit(await file.text(), { 'content-type': file.headers.get('content-type') ?? '' })
  expect([await withFields(10_000), await withFields(10_001), uploaded.status, seen.runs]).toEqual([303, 413, 303, 2])
})

test('the page for a form without a key warns that an earlier copy is not recognised', async () => {
  expect(await (await shop().submit('amount=42')).text()).toContain('If you have sent it before')
})

test('I4: values that are not UTF-8 are compared by their bytes, and are not offered again', async () => {
  const { submit } = shop()
  const key = randomUUID()
  await submit(`idempotency_key=${key}&name=%E4`)
  const changed = await submit(`idempotency_key=${key}&name=%F6`)
  expect(changed.status).toBe(422)
  expect(await changed.text()).not.toContain('<form')
})

test('a field in ignoreMembers changes neither the operation nor the key that changed entries get', async () => {
  const { submit, seen } = shop({ ignoreMembers: ['sentAt'] })
  const key = randomUUID()
  const sendAt = (sentAt: number, amount: number) => submit(`idempotency_key=${key}&amount=${amount}&sentAt=${sentAt}`)
  const newKey = async (sentAt: number, amount: number) =>
    /value="(\w{32})"/.exec(await (await sendAt(sentAt, amount)).text())?.[1]
  expect([(await sendAt(1, 42)).status, (await sendAt(2, 42)).status, seen.runs]).toEqual([303, 303, 1])
  expect(await newKey(3, 99)).toBe(await newKey(4, 99))
  expect(await newKey(3, 99)).not.toBe(await newKey(3, 98))
})

test('I1: entries that are corrected while the first ones still run keep their key, so going back cannot repeat them', async () => {
  const declined = new Latch()
  const paid: string[] = []
  const route = idempotency(createOnce({ store: memory() }), { ...FORM, operation: 'POST /pay' }, async (request) => {
    const card = new URLSearchParams(await request.text()).get('card')
    if (card === 'good') return new Response(String(paid.push(card)))
    await declined.wait()
    return new Response('declined', { status: 402 })
  })
  const submit = (idempotency_key: string, card: string) =>
    route(new Request('http://127.0.0.1/pay', { method: 'POST', body: new URLSearchParams({ idempotency_key, card }) }))
  const key = randomUUID()
  const first = submit(key, 'bad')
  await declined.reached
  const [, offered = ''] = /name="idempotency_key" value="(.*?)"/.exec(await (await submit(key, 'good')).text()) ?? []
  declined.open()
  await first
  for (const sent of [offered, key]) expect((await submit(sent, 'good')).status).toBe(200)
  expect(paid).toEqual(['good'])
})

test.each(['//other.example', '/\\other.example'])('a late repeat is not led to the resource %s', async (name) => {
  const { submit } = shop({ keepResponse: false, reference: () => name })
  const body = `idempotency_key=${randomUUID()}`
  await submit(body)
  expect((await submit(body)).headers.get('location')).toBeNull()
})

test('an erased form is not run again, and its page offers no button', async () => {
  const { submit, seen, once } = shop()
  const body = `idempotency_key=${randomUUID()}`
  await submit(body)
  await once.admin.erase({ scope: 'acme' }, { actor: 'ann', reason: 'test' })
  const page = await submit(body)
  expect([page.headers.get('idempotency-refusal'), page.headers.get('set-cookie'), seen.runs]).toEqual([
    'ERASED',
    null,
    1,
  ])
  expect(await page.text()).not.toContain('<form')
})

test('while the database is unavailable, the page sends the form again with the same key', async () => {
  const { store, submit } = shop()
  const down = () => Promise.reject(new OnceError('STORE_UNAVAILABLE', 'down'))
  Object.assign(store.operations, { openGuarded: down, lookup: down })
  const key = randomUUID()
  const page = await submit(`idempotency_key=${key}&amount=42`)
  expect([page.status, page.headers.get('retry-after')]).toEqual([503, '1'])
  expect(await page.text()).toContain(`name="idempotency_key" value="${key}">\n<input type="hidden" name="amount"`)
})

test('a form without its field is reported once, and a page that throws is replaced by ours', async () => {
  const page = () => Promise.reject(new Error('no template'))
  const { submit, codes } = shop({ form: { page } })
  for (const _ of [1, 2]) expect(await (await submit('amount=42')).text()).toContain('Please confirm this form')
  expect(codes).toEqual(['form-without-key', 'route-error'])
})

test('during a deploy, doubleSubmitMs protects the pages that have no field yet', async () => {
  const { submit, seen } = shop({ doubleSubmitMs: 10_000 })
  for (const token of ['a', 'b']) expect((await submit(`amount=42&_csrf=${token}`)).status).toBe(303)
  expect(seen.runs).toBe(1)
})

test('observe counts the repeats of a form and lets them run', async () => {
  const { submit, seen, once } = shop({ observe: true })
  const key = randomUUID()
  for (const body of [`idempotency_key=${key}`, `idempotency_key=${key}`, 'amount=1']) await submit(body)
  expect(seen.runs).toBe(3)
  expect(once.admin.routeCounts()).toMatchObject([{ requests: 3, withoutKey: 1, replayed: 1 }])
})

test.each<[unknown, string]>([
  [{ keyFrom: 'x-key' }, 'keyFrom takes { header: name } or { field: name }'],
  [{ keyFrom: { header: 'a', field: 'b' } }, 'keyFrom takes'],
  [{ keyFrom: { header: 'a b' } }, 'keyFrom.header takes names of headers'],
  [{ keyFrom: { field: '' } }, 'keyFrom.field takes'],
  [{ keyFrom: { header: 'x-key' } }, 'a form cannot send a header'],
  [{ form: 'key' }, 'form takes true or { page }'],
  [{ form: { page: 'a.html' } }, 'form.page must be a function'],
])('the wrong options %j stop the start', (options, message) => {
  expect(() => shop(options as never)).toThrow(message)
})

test('on Express, multer and express-session work after the guard, and the second click gets the new session', async () => {
  const load = createRequire(import.meta.url) as (name: string) => (options?: object) => RequestHandler
  const files = load('multer')() as unknown as { any(): RequestHandler }
  const session = load('express-session')({ secret: 's', resave: false, saveUninitialized: false })
  const guard = onExpress(createOnce({ store: memory() }), FORM)
  const app = express().post('/signup', guard, session, files.any(), (req, res) => {
    Object.assign(Reflect.get(req, 'session') as object, { user: 7 })
    res.redirect(303, `/${(Reflect.get(req, 'files') as { buffer: Buffer }[])[0]?.buffer.toString()}`)
  })
  const served = await listen(http.createServer(app))
  const key = randomUUID()
  const click = () => fetch(`http://127.0.0.1:${served.port}/signup`, upload(key, 'scan'))
  const [first, second] = await Promise.all([click(), click()])
  await served.close()
  expect([first.headers.get('location'), second.headers.get('location')]).toEqual(['/scan', '/scan'])
  expect(first.headers.get('set-cookie')).toContain('connect.sid=')
  expect(second.headers.get('set-cookie')).toBe(first.headers.get('set-cookie'))
})

test.each(['parseBody', 'formData'] as const)(
  'on Hono, a form that %s has read before the guard is compared',
  async (read) => {
    const app = new Hono()
    const before = async (context: { req: object }, next: () => Promise<void>) => {
      await (context.req as Record<typeof read, () => Promise<unknown>>)[read]()
      await next()
    }
    const guard = onHono(createOnce({ store: memory() }), FORM)
    app.on('POST', '/pay', before as never, guard, async () => new Response(randomUUID()))
    const key = randomUUID()
    const submit = async (content: string) => await app.fetch(new Request('http://127.0.0.1/pay', upload(key, content)))
    const first = await submit('one')
    expect(first.status).toBe(200)
    expect(await (await submit('one')).text()).toBe(await first.text())
    expect((await submit('two')).status).toBe(422)
  },
)
