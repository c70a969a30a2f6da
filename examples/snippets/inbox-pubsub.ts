/** The endpoint of an authenticated push subscription of Google Pub/Sub, called with requests in their documented form. */
import { createPublicKey, generateKeyPairSync, sign, verify, type webcrypto } from 'node:crypto'
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table invoices (order_id text)')

// This program plays Google too. In production the keys are at https://www.googleapis.com/oauth2/v3/certs.
const google = generateKeyPairSync('rsa', { modulusLength: 2048 })
const KEYS_URL = `data:,${JSON.stringify({ keys: [{ ...google.publicKey.export({ format: 'jwk' }), kid: 'k1' }] })}`
// The audience and the service account of the subscription.
const AUDIENCE = 'https://shop.example/push'
const ACCOUNT = 'push@shop.iam.gserviceaccount.com'

const inbox = once.inbox({
  name: 'billing',
  async handle({ tx, message }) {
    await tx.query('insert into invoices values ($1)', [
      (message.body as { orderId: string }).orderId,
    ])
  },
})

async function push(request: Request): Promise<Response> {
  if (!(await isOurSubscription(request).catch(() => false)))
    return new Response(null, { status: 401 })
  const { message, deliveryAttempt } = await request.json()
  try {
    await inbox.receive({
      // Your sender sets it: `messageId` is new when a publisher repeats a message.
      id: message.attributes?.eventId,
      headers: message.attributes,
      deliveryCount: deliveryAttempt - 1, // only counted with a dead-letter topic
      body: Buffer.from(message.data ?? '', 'base64'),
    })
    return new Response(null, { status: 204 })
  } catch (error) {
    console.error(error)
    return new Response(null, { status: 503 })
  }
}

let known = { keys: [] as (webcrypto.JsonWebKey & { kid: string })[], untilMs: 0 }

/** Google signs tokens for all its customers, so the account and the audience matter as much as the signature. */
async function isOurSubscription(request: Request): Promise<boolean> {
  const token = request.headers.get('authorization')?.replace(/^Bearer /, '') ?? ''
  const [header = '', payload = '', signature = ''] = token.split('.')
  const [{ kid }, claims] = [header, payload].map((part) =>
    JSON.parse(Buffer.from(part, 'base64url').toString()),
  )
  if (Date.now() > known.untilMs) {
    const { keys } = await (await fetch(KEYS_URL, { signal: AbortSignal.timeout(5_000) })).json()
    known = { keys, untilMs: Date.now() + 600_000 }
  }
  const key = known.keys.find((one) => one.kid === kid)
  if (key === undefined) return false
  const signed = Buffer.from(`${header}.${payload}`)
  return (
    verify(
      'RSA-SHA256',
      signed,
      createPublicKey({ key, format: 'jwk' }),
      Buffer.from(signature, 'base64url'),
    ) &&
    ['https://accounts.google.com', 'accounts.google.com'].includes(claims.iss) &&
    claims.aud === AUDIENCE &&
    claims.email === ACCOUNT &&
    claims.email_verified === true &&
    claims.exp * 1_000 > Date.now()
  )
}

function tokenWith(changes: object, key = google.privateKey): string {
  const claims = {
    iss: 'https://accounts.google.com',
    aud: AUDIENCE,
    email: ACCOUNT,
    email_verified: true,
  }
  const parts = [
    { alg: 'RS256', kid: 'k1' },
    { ...claims, exp: Date.now() / 1_000 + 3_600, ...changes },
  ]
  const signed = parts
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  return `${signed}.${sign('RSA-SHA256', Buffer.from(signed), key).toString('base64url')}`
}
const tokens = {
  first: tokenWith({}),
  repeat: tokenWith({}),
  'other account': tokenWith({ email: 'push@other.iam.gserviceaccount.com' }),
  'other audience': tokenWith({ aud: 'https://other.example' }),
  'other key': tokenWith({}, generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey),
  expired: tokenWith({ exp: 1 }),
  none: '',
}
for (const [name, token] of Object.entries(tokens)) {
  const message = {
    messageId: name,
    attributes: { eventId: 'event-1' },
    data: btoa('{"orderId":"o-7"}'),
  }
  const init = {
    method: 'POST',
    headers: { authorization: `Bearer ${token}` },
    body: JSON.stringify({ message }),
  }
  console.log(name, (await push(new Request(AUDIENCE, init))).status)
}
console.log((await pool.query('select * from invoices')).rows)
await pool.end()

// Output:
// first 204
// repeat 204
// other account 401
// other audience 401
// other key 401
// expired 401
// none 401
// [ { order_id: 'o-7' } ]
