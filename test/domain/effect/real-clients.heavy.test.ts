/** Jobs whose calls use real clients (scripts/clients), against stand-ins for their services. */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { inspect } from 'node:util'
import { describe, expect, test } from 'vitest'
import { installOnDemand, ON_DEMAND } from '../../../scripts/on-demand/install.ts'
import { createOnce, type Delivery } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { type Call, type Client, type Fault, standIn } from '../../support/client-stand-in.ts'
import { sized } from '../../support/sized.ts'
import { SOON } from './failure-setup.ts'

await installOnDemand(ON_DEMAND.clients)
const SOURCE = resolve(ON_DEMAND.clients, 'clients.ts')
type Clients = Record<'CLIENTS' | 'UNREAD_STREAMS', Record<string, Client>>
const { CLIENTS, UNREAD_STREAMS, SECRET } = (await import(SOURCE)) as Clients & { SECRET: string }

type Situation = Fault | 'success' | 'down'
const SITUATIONS: readonly Situation[] = ['success', 'refusal', '401', '429', '500', 'down', 'lost']
const MAIL = { from: 'shop@example.com', to: 'user@example.com', subject: 'Welcome', text: 'Hello' }
const JOB = { scope: 'shop', key: 'mail', payload: null }

interface End {
  readonly state: string
  readonly effects: number
}

const deliveriesOf = ({ takesKeys }: Client): Delivery[] => [
  ...(takesKeys ? (['keyed'] as const) : []),
  'at-most-once',
  'at-least-once',
]

/** Only the job's first call meets the situation. A refusal lasts. */
async function endOf(client: Client, delivery: Delivery, situation: Situation): Promise<End> {
  let calls = 0
  const fault = situation === 'success' || situation === 'down' ? undefined : situation
  const service = standIn(client, () => (calls === 1 || fault === 'refusal' ? fault : undefined))
  const retries = situation === 'lost-then-down'
  const call: Call = async (request, context) => {
    calls += 1
    const url = await service.open()
    if (situation === 'down' && calls === 1) service.close()
    return await client.connect({ url, retries })(request, context)
  }
  const lines: string[] = []
  const log = (...said: unknown[]) => void lines.push(inspect(said, { depth: 8 }))
  const once = createOnce({ store: memory(), logger: { info: log, warn: log, error: log } })
  // Slack's client retries for half an hour.
  const options = { request: MAIL, call, delivery, classify: client.classify, ...(retries && { timeoutMs: 10_000 }) }
  const kind = once.define('mail', { ...SOON, handler: (op) => op.effect('send', options) })
  try {
    await kind.start(JOB)
    await once.work()
    const show = () => once.admin.show(JOB, { data: true, actor: 'ada', reason: 'a test' })
    await expect.poll(async () => (await show())?.state, { timeout: 90_000, interval: 100 }).not.toBe('processing')
    const shown = await show()
    expect(inspect([shown, lines], { depth: 8, maxStringLength: null })).not.toContain(SECRET)
    expect(lines.join()).not.toContain('effect-key-unused')
    if (client.result !== undefined && shown?.state === 'succeeded' && !(situation === 'cut' && client.ignoresCut))
      expect({ result: JSON.parse(shown.outcome ?? 'null') as unknown }).toMatchObject({ result: client.result })
    return { state: String(shown?.state), effects: service.effects() }
  } finally {
    await once.close()
    service.close()
  }
}

function rightEnd(client: Client, delivery: Delivery, situation: Situation): End {
  const end = (state: string, effects: number) => ({ state, effects })
  if (situation === 'refusal') return end('rejected', 0)
  if ((situation === 'cut' && !client.ignoresCut) || situation === 'lost' || situation === 'lost-then-down')
    return delivery === 'at-most-once' ? end('unknown', 1) : end('succeeded', client.takesKeys ? 1 : 2)
  const isInDoubt = (situation === '500' && client.reply !== 'smtp') || (situation === 'down' && client.hidesCause)
  return isInDoubt && delivery === 'at-most-once' ? end('unknown', 0) : end('succeeded', 1)
}

async function expectRightEnds(client: Client, situations: readonly Situation[]): Promise<void> {
  const jobs = deliveriesOf(client).flatMap((delivery) => situations.map((situation) => ({ delivery, situation })))
  const ends = await Promise.all(
    jobs.map(async (job) => ({ ...job, ...(await endOf(client, job.delivery, job.situation)) })),
  )
  expect(ends).toEqual(jobs.map((job) => ({ ...job, ...rightEnd(client, job.delivery, job.situation) })))
}

/** A client's own retries take real seconds, so CI waits only for Stripe's, and the release run for the others. */
const isRelease = sized(false, false, true)
const RETRYING = Object.entries(CLIENTS).filter(([name]) => (name !== 'stripe') === isRelease)
const IN_CI = /^(stripe|resend|nodemailer|openai|fetch|axios|@aws-sdk|@supabase)/

test.for(Object.entries(CLIENTS).filter(([name]) => IN_CI.test(name) !== isRelease))(
  'every job with %s ends right, and shows no credential',
  ([, client]) => expectRightEnds(client, client.hangsOnCut ? SITUATIONS : [...SITUATIONS, 'cut']),
)

test.for(isRelease ? [] : Object.entries(UNREAD_STREAMS))(
  'an unread stream of %s stops its job',
  async ([, client]) => {
    expect(await endOf(client, 'at-least-once', 'success')).toMatchObject({ state: 'unknown' })
    expect(await endOf(client, 'at-least-once', '429')).toMatchObject({ state: 'unknown' })
  },
)

describe('with default retries, a lost response and then a refused connection', () => {
  test.for(RETRYING)('leave a call with %s in doubt', ([, client]) => expectRightEnds(client, ['lost-then-down']))
})

test('the table of clients shows the keys and the calls of this test', () => {
  const source = readFileSync(SOURCE, 'utf8')
  const rows = [...readFileSync('docs/jobs/steps.md', 'utf8').matchAll(/^\| `(.+?)` \| (\w+) \| `(.+?)` \|/gm)]
  const packages = Object.entries(CLIENTS).filter(([name]) => !name.includes(','))
  expect(rows.map(([, name, keys]) => [name, keys !== 'no'])).toEqual(
    packages.map(([name, { takesKeys }]) => [name, takesKeys]),
  )
  expect(rows.map(([, , , call = '']) => call).filter((call) => !source.includes(call))).toEqual([])
})
