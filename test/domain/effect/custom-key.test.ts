/** The application's own key at the provider. */
import { afterEach, describe, expect, test } from 'vitest'
import { createOnce, type EffectOptions, found, notApplied, providers, stillUnknown } from '../../../src/index.ts'
import type { OpenStore } from '../../../tools/conformance/store/harness.ts'
import { stores } from '../../support/harnesses/stores.ts'

const KEY = 'invoice:8812'
const ACT = { actor: 'provider', reason: 'evt_1' }
const DAY_MS = 86_400_000
const OPERATION = { scope: 'invoices', key: '8812', payload: null }

type Change = Partial<EffectOptions<null, unknown>>

function fail(kind: string): never {
  throw new Error(kind)
}

describe.each(Object.entries(stores()))('%s', (_name, harness) => {
  let opened: OpenStore<unknown>
  afterEach(() => opened.close())

  /** The provider fails with each of `failures` in turn, and then charges. */
  async function shop(...failures: string[]) {
    opened = await harness.open()
    const warnings: string[] = []
    const once = createOnce({ store: opened.store, onEvent: ({ code }) => warnings.push(code) })
    const sent: string[] = []
    const pay = (change: Change = {}, operation = OPERATION) =>
      once.run(operation, (op) =>
        op.effect('charge', {
          request: null,
          key: KEY,
          delivery: 'keyed',
          provider: 'stripeV1',
          settleAfterMs: 0,
          patienceMs: 0,
          classify: (error) => (error as Error).message as 'ambiguous',
          call(_request, { idempotencyKey }) {
            const failure = failures[sent.push(idempotencyKey) - 1]
            return failure === undefined ? 'ch_1' : fail(failure)
          },
          ...change,
        }),
      )
    const tries = async (count: number, change?: Change) => {
      for (let n = 1; n < count; n++) await pay(change).catch(() => {})
      return await pay(change)
    }
    return { once, sent, warnings, pay, tries }
  }

  test('R16: the call, reconcile, show and resolve all use the key unchanged', async () => {
    const { once, sent, pay } = await shop('ambiguous')
    const asked: string[] = []
    const change: Change = {
      delivery: 'reconciled',
      reconcile(_request, { idempotencyKey }) {
        asked.push(idempotencyKey)
        return stillUnknown()
      },
    }
    await expect(pay(change)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    expect(await once.admin.unfinished()).toMatchObject([{ unknownEffects: [{ providerKey: KEY }] }])
    expect(await once.admin.show({ providerKey: KEY })).toMatchObject({ steps: [{ providerKey: KEY }] })
    expect(await once.admin.resolve({ providerKey: KEY }, found('ch_0'), ACT)).toBe('resolved')
    expect(await pay(change)).toMatchObject({ value: 'ch_0' })
    expect({ sent, asked }).toEqual({ sent: [KEY], asked: [KEY] })
  })

  test('R16: a key that the provider cannot take is refused before the first call, and is not quoted', async () => {
    const { sent, pay } = await shop()
    const uuids = { ...providers.generic, key: { ...providers.generic.key, charset: 'uuid' as const } }
    const refused: [Change, RegExp][] = [
      [{ key: `secret${'x'.repeat(250)}` }, /256 characters, but .* takes at most 255/],
      [{ key: 'secret 8812' }, /takes only visible ASCII/],
      [{ key: 'secret:é' }, /takes only visible ASCII/],
      [{ key: 'secret', provider: uuids }, /takes only a UUID/],
      [{ key: 'secret:undefined' }, /contains undefined/],
      [{ key: '' }, /non-empty text/],
      [{ key: 8812 as never }, /non-empty text/],
    ]
    for (const [change, message] of refused) {
      const error = await pay(change).catch((thrown: unknown) => thrown)
      expect(error).toBeInstanceOf(TypeError)
      expect(String(error)).toMatch(message)
      expect(String(error)).not.toContain('secret')
    }
    expect(sent).toEqual([])
  })

  test.each(['keyed', 'at-least-once'] as const)(
    'R16, I10: with %s, a key that changes between attempts is reported, and the first one is sent again',
    async (delivery) => {
      const { sent, warnings, pay } = await shop('ambiguous', 'ambiguous')
      await expect(pay({ delivery })).rejects.toThrow()
      await expect(pay({ delivery, key: 'invoice:8812:later' })).rejects.toThrow()
      expect(await pay({ delivery, key: undefined })).toMatchObject({ value: 'ch_1' })
      expect(sent).toEqual([KEY, KEY, KEY])
      expect(warnings).toContain('effect-key-changed')
    },
  )

  test('I10: an effect that began before it had an own key continues with its derived key', async () => {
    const { sent, pay } = await shop('ambiguous')
    await expect(pay({ key: undefined })).rejects.toThrow()
    await pay()
    expect(sent).toEqual([sent[0], sent[0]])
  })

  test('R16, I10: a key that the provider has forgotten is sent again only after a proof, and unchanged', async () => {
    const { sent, pay } = await shop('ambiguous')
    await expect(pay()).rejects.toThrow()
    await opened.advance(2 * DAY_MS)
    await expect(pay()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    expect(await pay({ reconcile: notApplied })).toMatchObject({ value: 'ch_1' })
    expect(sent).toEqual([KEY, KEY])
  })

  test.for<Change>([
    { delivery: 'keyed', key: KEY },
    { delivery: 'reconciled', key: KEY },
    { delivery: 'reconciled', key: undefined },
    { delivery: 'at-most-once', key: undefined },
  ])('I11: after a wrong "not applied", only the webhook of the first charge lists a call (%j)', async (change) => {
    const { once, sent, pay } = await shop('ambiguous')
    await expect(pay({ ...change, reconcile: stillUnknown })).rejects.toThrow()
    await opened.advance(2 * DAY_MS)
    await once.admin.resolve({ ...OPERATION, effect: 'charge' }, notApplied(), { ...ACT, againstEvidence: true })
    expect(await pay({ ...change, reconcile: notApplied })).toMatchObject({ value: 'ch_1' })
    const [first = '', second = ''] = sent
    expect(await once.admin.resolve({ providerKey: second }, found({ id: 'ch_1' }), ACT)).toBe('decided')
    expect(await once.admin.resolve({ providerKey: second }, found(null), ACT)).toBe('decided')
    expect(await once.admin.unaccounted()).toEqual([])
    expect(await once.admin.resolve({ providerKey: first }, found({ id: 'ch_0' }), ACT)).toBe('unaccounted')
    expect(await once.admin.unaccounted()).toMatchObject([{ providerKey: first }])
  })

  test('R16, I10: a key that the provider knows with other data is not replaced', async () => {
    const { sent, tries } = await shop('mismatch', 'mismatch')
    await tries(3, { reconcile: notApplied })
    expect(sent).toEqual([KEY, KEY, KEY])
  })

  test('B86: a key with a stored failure gets a successor after the proof that nothing was applied', async () => {
    const { once, sent, tries } = await shop('storedFailure')
    expect(await tries(2, { reconcile: notApplied })).toMatchObject({ value: 'ch_1' })
    expect(sent).toEqual([KEY, `${KEY}-after-failure`])
    expect(await once.admin.resolve({ providerKey: KEY }, found('ch_0'), ACT)).toBe('unaccounted')
  })

  test('I11: a webhook for a key that two operations share resolves neither, and is reported', async () => {
    const { once, warnings, pay } = await shop('ambiguous', 'ambiguous')
    const other = { ...OPERATION, scope: 'other tenant' }
    for (const operation of [OPERATION, other]) await expect(pay({}, operation)).rejects.toThrow()
    expect(await once.admin.resolve({ providerKey: KEY }, found('ch_0'), ACT)).toBe('ambiguous')
    expect(warnings).toContain('act-refused')
    expect(await once.admin.resolve({ ...OPERATION, effect: 'charge' }, found('ch_0'), ACT)).toBe('resolved')
    await expect(once.admin.undo({ resolve: { providerKey: KEY } }, ACT)).rejects.toThrow('several calls have this')
    expect([await pay(), await pay({}, other)]).toMatchObject([{ value: 'ch_0' }, { value: 'ch_1' }])
  })
})
