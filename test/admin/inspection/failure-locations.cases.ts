/** A shop with planted bugs, and the claims about its stored errors that hold on every store. */
import { randomUUID } from 'node:crypto'
import { inspect } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce, type ErrorAbout, type LiveOnce, type LiveOp, type OnceOptions } from '../../../src/index.ts'
import { causes } from '../../../tools/console/reads/causes.ts'
import { eventually } from '../../support/eventually.ts'
import { keyOf } from '../../support/scenes/card.ts'

export const ACT = { actor: 'ann', reason: 'fixed' }
export const ENCRYPTION: NonNullable<OnceOptions<unknown>['encryption']> = { current: 'one', keys: { one: keyOf(1) } }
export const HERE: RegExp = /inspection\/failure-locations\.cases\.ts:\d+:\d+/
export const MARKER = 'ann@example.com'
const LATER = { minMs: 3_600_000, maxMs: 3_600_000 }

export function taxBug(): never {
  throw new Error(`no tax for ${MARKER}`, { cause: new RangeError('<img src=x>\x1b[2J\0\x1e\nforged') })
}

export function mailBug(): never {
  throw new Error(`no mail for ${MARKER}`)
}

export class Failing {
  readonly once: LiveOnce<unknown>
  readonly name: string = `n${randomUUID()}`
  readonly heard: [error: unknown, about: ErrorAbout][] = []

  constructor(store: unknown, options: Partial<OnceOptions<unknown>> = {}) {
    const onError = (error: unknown, about: ErrorAbout) => this.heard.push([error, about])
    this.once = createOnce({ store: store as Store<unknown>, quiet: true, onError, ...options })
    onTestFinished(() => this.once.close().then(() => {}))
  }

  /** Runs one job for each handler until it has stopped, and returns their ids. */
  async jobs(handlers: readonly ((op: LiveOp<unknown>) => unknown)[], options: object = {}): Promise<string[]> {
    const { once, name } = this
    const handler = async (op: LiveOp<unknown>, at: number) => void (await handlers[at]?.(op))
    const kind = once.define(name, { failuresMax: 1, backoff: { minMs: 1, maxMs: 1 }, handler, ...options })
    const ids: string[] = []
    for (const payload of handlers.keys()) {
      const job = { scope: name, key: randomUUID() }
      await kind.start({ ...job, payload })
      ids.push((await once.admin.show(job))?.id ?? '')
    }
    const worker = once.worker({ kinds: [kind], pollMs: 10, onEvent() {} })
    await worker.start()
    for (const id of ids)
      await eventually('it stops', async () => (await once.admin.show({ id }))?.state !== 'processing')
    await worker.stop()
    return ids
  }

  /** Lets a listener fail once, and returns the id of the message. */
  async message(handle: () => void, attemptsMax = 1): Promise<string> {
    const { once, name } = this
    const listening = await once.listen({ [name]: { topics: [name], attemptsMax, backoff: LATER, handle } })
    await once.transaction({ scope: name, key: randomUUID(), payload: null }, async ({ outbox }) => {
      await outbox.add({ topic: name, payload: 1 })
    })
    const row = async () => (await once.admin.matching({ of: 'inbox', topic: name, waiting: attemptsMax > 1 })).items[0]
    await eventually('it fails', async () => typeof (await row())?.lastError === 'string')
    await listening.stop()
    return (await row())?.messageId ?? ''
  }

  /** Everything that needs no audit entry. */
  async listed(id: string, messageId: string): Promise<string> {
    const { admin } = this.once
    const all = [
      await admin.unfinished(),
      await admin.history({ id }),
      await admin.show({ id }),
      await admin.timeline({ id }),
      await admin.timeline({ messageId }),
      await admin.standstills({ stillMs: 0 }),
      await admin.quarantined(),
      await causes(admin, { of: 'operations' }),
      await causes(admin, { of: 'inbox' }),
    ]
    return inspect(all, { depth: 10, maxArrayLength: null })
  }
}

export function failingCases(store: () => unknown, encryption?: typeof ENCRYPTION): void {
  const open = (errorDetails?: boolean) => new Failing(store(), { encryption, errorDetails })

  test('T7: by default a job stores its place, keeps its reason, and stores no message', async () => {
    const shop = open()
    const { admin } = shop.once
    const [id = ''] = await shop.jobs([taxBug], { failuresMax: 2 })
    const place = expect.stringMatching(HERE)
    expect((await admin.unfinished()).find((job) => job.id === id)).toMatchObject({ reason: 'Error', place })
    expect((await admin.history({ id })).at(-1)).toMatchObject({ event: 'parked', detail: 'Error', place })
    const { standstills } = await admin.standstills()
    expect(standstills.find(({ name }) => name === shop.name)?.first).toMatchObject({ lastError: 'Error', place })
    expect((await admin.timeline({ id })).entries.filter(({ isFailure }) => isFailure)).toMatchObject([
      { event: 'failed', place },
      { event: 'parked', text: place },
    ])
    expect(JSON.stringify(await admin.show({ id }, { data: true }))).not.toContain(MARKER)
  })

  test('failures are grouped and selected by their whole place', async () => {
    const shop = open()
    const { admin } = shop.once
    const ids = await shop.jobs([taxBug, taxBug, mailBug])
    const group = (await causes(admin, { of: 'operations' })).causes.find(({ filter }) => filter.kind === shop.name)
    const places = Object.entries(group?.places ?? {}).sort(([, one], [, other]) => other - one)
    expect(places.map(([, count]) => count)).toEqual([2, 1])
    const line = places[0]?.[0].replace(/:\d+$/, '') ?? ''
    const matching = async (error: string) =>
      (await admin.matching({ of: 'operations', kind: shop.name, error })).items.map(({ id }) => id).sort()
    expect(await matching(line)).toEqual(ids.slice(0, 2).sort())
    expect([await matching(line.slice(0, -1)), await matching('failing')]).toEqual([[], []])
  })

  test('T7: stored details are in no list, and reading the data reveals them', async () => {
    const shop = open(true)
    const { admin } = shop.once
    const [id = ''] = await shop.jobs([taxBug])
    const messageId = await shop.message(taxBug)
    expect(await shop.listed(id, messageId)).not.toMatch(/example\.com|encrypted:|decrypted/)
    const [entry] = (await admin.matching({ of: 'inbox', topic: shop.name })).items
    expect(entry?.place).toMatch(HERE)
    expect((await admin.matching({ of: 'inbox', error: MARKER })).items).toEqual([])
    const ofJob = (await admin.show({ id }, { data: true }))?.history.at(-1)
    const [ofMessage] = await admin.message({ id: entry?.id ?? '' })
    for (const details of [ofJob?.errorDetails, ofMessage?.errorDetails]) {
      expect(details).toContain(`Error: no tax for ${MARKER}\n    at `)
      expect(details).toContain('\nCaused by: RangeError: <img src=x>\\u{1b}[2J\\u{0}\\u{1e}\\nforged\n')
    }
  })

  test('an error of 10 MB with a circular cause is stored with its place, in 3,000 bytes', async () => {
    const shop = open(true)
    const error = new Error('€ at '.repeat(2_000_000))
    error.cause = new TypeError('the root', { cause: error })
    const [id = ''] = await shop.jobs([() => Promise.reject(error)])
    const { errorDetails = '', place } = (await shop.once.admin.show({ id }, { data: true }))?.history.at(-1) ?? {}
    expect(Buffer.byteLength(errorDetails)).toBeLessThanOrEqual(3_000)
    expect(errorDetails.match(/^Caused by.*/gm)).toEqual(['Caused by: TypeError: the root'])
    expect(place).toMatch(HERE)
  })
}
