/** A rejected operation undoes its steps once, and never goes forward again. The cases hold on every store. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test } from 'vitest'
import { found, type LiveOp, notApplied, type RunOptions, rejected } from '../../../../src/index.ts'
import { type Booking, isTaken, SECRET } from './failures.cases.ts'

export type FullOp = LiveOp<unknown>
type Handler = (op: FullOp) => Promise<unknown>

const CRASH = new Error('stands for a crash')
export const ACT = { actor: 'ada', reason: 'ticket 7' } as const
export const SOLD_OUT: object = { code: 'SOLD_OUT', customer: SECRET }

const refusing = (status: number) => (): never => {
  throw Object.assign(new Error('refused'), { status })
}

/** Charges, and registers a refund that `after` follows. */
export async function charge(b: Booking, op: FullOp, after: () => void = () => {}): Promise<void> {
  await b.call(op, 'charge')
  op.onRejected('refund', () => b.call(op, 'refund').then(after))
}

export const crashFirst = (op: FullOp) => (): void => {
  if (op.fence === 1n) throw CRASH
}

/** The rejection or value of one attempt, or the code or message of its error. */
export function attempt(b: Booking, handler: Handler, options?: RunOptions): Promise<unknown> {
  return b.once.run(b.operation, handler, options).then(
    (outcome) => (outcome.state === 'rejected' ? outcome.rejection : outcome.value),
    (error: Error & { readonly code?: string }) => error.code ?? error.message,
  )
}

export const named = ({ operation: { scope, key } }: Booking): { scope: string; key: string } => ({ scope, key })

export function compensationCases(booking: () => Booking): void {
  test.each([
    ['rejected()', () => rejected(SOLD_OUT), SOLD_OUT],
    [
      'a refusal',
      (op: FullOp) => op.effect('seat', { request: {}, delivery: 'keyed', call: refusing(402) }),
      { effect: 'seat', status: 402, codes: [] },
    ],
  ])('after %s the last registered work runs first, before the outcome is stored', async (_what, end, rejection) => {
    const b = booking()
    const handler: Handler = async (op) => {
      await charge(b, op)
      op.onRejected('look', async () => b.done.push(String((await b.once.admin.show(named(b)))?.unfinished?.reason)))
      return await end(op)
    }
    expect([await attempt(b, handler), await attempt(b, handler)]).toEqual([rejection, rejection])
    expect(b.done).toEqual(['charge', 'compensating', 'refund'])
  })

  test('neither an error nor a success is compensated', async () => {
    const b = booking()
    const handler: Handler = (op) => charge(b, op).then(crashFirst(op))
    expect([await attempt(b, handler), await attempt(b, handler)]).toEqual([CRASH.message, undefined])
    expect(b.done).toEqual(['charge'])
  })

  const later: Readonly<Record<string, (b: Booking, op: FullOp) => unknown>> = {
    succeeds: () => 'booked',
    'rejects with another value': () => rejected('other'),
    throws: () => Promise.reject(new Error('down')),
    'takes a new step': (b, op) => b.seat(op),
    'catches every error and registers more': async (b, op) => {
      op.onRejected('more', () => b.call(op, 'more'))
      await b.seat(op).catch(() => b.call(op, 'mail').catch(() => {}))
    },
    'takes a step with the name of the refund': (b, op) => b.call(op, 'refund'),
  }
  for (const options of [{}, { unordered: true }]) {
    test.each(Object.keys(later))(
      `I12: a stored rejection holds if the next attempt %s, with options ${JSON.stringify(options)}`,
      async (name) => {
        const b = booking()
        b.free()
        const handler: Handler = async (op) => {
          await charge(b, op, crashFirst(op))
          return op.fence === 1n ? rejected(SOLD_OUT) : await later[name]?.(b, op)
        }
        expect(await attempt(b, handler, options)).toBe(CRASH.message)
        expect([await attempt(b, handler, options), b.done]).toEqual([SOLD_OUT, ['charge', 'refund']])
      },
    )
  }

  test('code that no longer registers a work does not end the operation', async () => {
    const b = booking()
    const handler: Handler = async (op) => {
      await b.call(op, 'charge')
      if (op.fence !== 2n)
        op.onRejected('refund', () =>
          Promise.resolve()
            .then(crashFirst(op))
            .then(() => b.call(op, 'refund')),
        )
      return rejected(SOLD_OUT)
    }
    await attempt(b, handler)
    expect([await attempt(b, handler), b.done]).toEqual(['STEP_CHANGED', ['charge']])
    expect([await attempt(b, handler), b.done]).toEqual([SOLD_OUT, ['charge', 'refund']])
  })

  test('a work that a `catch` has registered is registered again after a crash', async () => {
    const b = booking()
    const handler: Handler = (op) =>
      b.seat(op).catch((error: unknown) => {
        if (!isTaken(error)) throw error
        op.onRejected('sorry', () => b.call(op, 'mail').then(crashFirst(op)))
        return rejected(SOLD_OUT)
      })
    await attempt(b, handler)
    b.free()
    expect([await attempt(b, handler), b.done]).toEqual([SOLD_OUT, ['mail']])
  })

  test('a refund in doubt is repeated with its own key, although its work has caught the error', async () => {
    const b = booking()
    const keys: string[] = []
    const call = (_request: unknown, { idempotencyKey }: { readonly idempotencyKey: string }) => {
      if (keys.push(idempotencyKey) === 2) refusing(504)()
    }
    const handler: Handler = async (op) => {
      const pay = (name: string) => op.effect(name, { request: {}, delivery: 'keyed', patienceMs: 0, call })
      op.onRejected('mail', () => b.call(op, 'mail'))
      await pay('charge')
      op.onRejected('refund', () => pay('refund').catch(() => {}))
      return rejected(SOLD_OUT)
    }
    expect(await attempt(b, handler)).not.toEqual(SOLD_OUT)
    expect(b.done).toEqual([])
    expect([await attempt(b, handler), b.done]).toEqual([SOLD_OUT, ['mail']])
    expect([keys.length, new Set(keys).size, keys[1]]).toEqual([3, 2, keys[2]])
  })

  test('a parallel charge that ends after the refusal is refunded, and its branch takes no further step', async () => {
    const b = booking()
    b.free()
    const handler: Handler = async (op) => {
      let refused = () => {}
      const afterRefusal = new Promise<void>((resolve) => {
        refused = () => setImmediate(resolve)
      })
      const paying = async () => {
        await op.effect('charge', { request: {}, delivery: 'keyed', call: () => afterRefusal })
        op.onRejected('refund', () => b.call(op, 'refund'))
        await b.seat(op)
      }
      const holding = op.effect('hold', { request: {}, delivery: 'keyed', call: refusing(402) }).finally(refused)
      return await Promise.all([paying(), holding])
    }
    expect(await attempt(b, handler, { unordered: true })).toMatchObject({ effect: 'hold' })
    expect(b.done).toEqual(['refund'])
  })

  test.each([
    ['done', undefined, ['charge', 'refund']],
    ['in doubt', 504, ['charge', 'charge', 'refund']],
    ['not applied', 429, ['charge']],
  ])('a branch that outlasts a stored refusal passes its charge that is %s', async (_state, status, done) => {
    const b = booking()
    const handler: Handler = async (op) => {
      const holding = op.effect('hold', { request: {}, delivery: 'keyed', call: refusing(402) })
      const paying = holding.catch(async () => {
        await new Promise(setImmediate)
        await b.call(op, 'charge', 'keyed', op.fence === 1n && status !== undefined ? refusing(status) : undefined)
        op.onRejected('refund', () => b.call(op, 'refund'))
      })
      if (op.fence === 1n) await Promise.allSettled([holding, paying]).then(crashFirst(op))
      return await Promise.all([holding, paying])
    }
    await attempt(b, handler, { unordered: true })
    expect([await attempt(b, handler, { unordered: true }), b.done]).toMatchObject([{ effect: 'hold' }, done])
  })

  test('a branch that wakes up during the compensation takes no step, and its late work is reported', async () => {
    const b = booking()
    b.free()
    let late: unknown
    const handler: Handler = async (op) => {
      let wake = () => {}
      const branch = new Promise<void>((resolve) => {
        wake = resolve
      }).then(() => {
        op.onRejected('late', () => b.call(op, 'late'))
        return b.seat(op).catch((error: { code: string }) => error.code)
      })
      op.onRejected('wake', async () => {
        wake()
        late = await branch
      })
      return rejected(SOLD_OUT)
    }
    expect([await attempt(b, handler), late, b.done]).toEqual([SOLD_OUT, 'LEASE_LOST', []])
    expect(b.warnings.map(({ code }) => code)).toContain('call-unaccounted')
  })

  test('a work that keeps failing parks the operation as compensating, and a redrive continues it', async () => {
    const b = booking()
    const handler: Handler = async (op) => {
      await charge(b, op)
      op.onRejected('seat', () => b.seat(op))
      return rejected(SOLD_OUT)
    }
    const again = () => attempt(b, handler, { failuresMax: 2 })
    expect([await again(), await again(), await again()]).toEqual(['TAKEN', 'TAKEN', 'OPERATION_PARKED'])
    const shown = await b.once.admin.show(named(b))
    const listed = (await b.once.admin.unfinished()).find(({ id }) => id === shown?.id)
    expect([listed?.reason, shown?.unfinished?.reason]).toEqual(Array(2).fill('compensating: Error TAKEN'))
    expect(JSON.stringify([shown, b.warnings])).not.toContain(SECRET)
    b.free()
    await b.once.admin.redrive(named(b), ACT)
    expect([await again(), b.done]).toEqual([SOLD_OUT, ['charge', 'seat', 'refund']])
  })

  test('a refused refund ends nothing, and an operator can end the operation but cannot make it succeed', async () => {
    const b = booking()
    const handler: Handler = async (op) => {
      op.onRejected('refund', () => op.effect('refund', { request: {}, delivery: 'keyed', call: refusing(400) }))
      return rejected(SOLD_OUT)
    }
    expect(await attempt(b, handler)).toBe('effect "refund" was refused with status 400')
    expect(await b.once.admin.resolve(named(b), found('booked'), ACT)).toBe('decided')
    expect(await b.once.admin.resolve(named(b), notApplied(), ACT)).toBe('resolved')
    expect(await attempt(b, handler)).toBe('NOT_APPLIED')
  })

  test('a work that runs too long takes no step afterwards, and the next attempt continues', async () => {
    const b = booking()
    const handler: Handler = async (op) => {
      op.onRejected('refund', () => b.call(op, 'refund'))
      op.onRejected('wait', async () => {
        if (op.fence === 1n && !op.signal.aborted) await new Promise((end) => op.signal.addEventListener('abort', end))
      })
      return rejected(SOLD_OUT)
    }
    expect([await attempt(b, handler, { timeoutMs: 100 }), b.done]).toEqual(['TOO_BUSY', []])
    expect([await attempt(b, handler), b.done]).toEqual([SOLD_OUT, ['refund']])
  })

  test.each<[string, (b: Booking, op: FullOp) => unknown, string]>([
    ['two works with one name', (_b, op) => op.onRejected('refund', () => {}), 'two works'],
    ['a step with a name of the handler', (b, op) => op.onRejected('x', () => b.call(op, 'charge')), 'two steps'],
    ['a registration in a work', (_b, op) => op.onRejected('x', () => op.onRejected('y', () => {})), 'inside such'],
    ['a registration in a step', (_b, op) => op.memo('x', () => op.onRejected('y', () => {})), 'NESTED_OPERATION'],
  ])('%s is refused', async (_what, mistake, words) => {
    const b = booking()
    const handler: Handler = async (op) => {
      await charge(b, op)
      await mistake(b, op)
      return rejected(SOLD_OUT)
    }
    expect([await attempt(b, handler), b.done]).toEqual([expect.stringContaining(words), ['charge']])
  })

  test('a rejection that cannot be stored compensates nothing', async () => {
    const b = booking()
    const handler: Handler = (op) => charge(b, op).then(() => rejected(1n))
    expect([await attempt(b, handler), b.done]).toEqual(['OUTCOME_NOT_REPRESENTABLE', ['charge']])
  })

  test('a work has the async context of its registration', async () => {
    const b = booking()
    const tenant = new AsyncLocalStorage<string>()
    await attempt(b, async (op) => {
      tenant.run('acme', () => op.onRejected('refund', () => b.call(op, String(tenant.getStore()))))
      return rejected(SOLD_OUT)
    })
    tenant.disable()
    expect(b.done).toEqual(['acme'])
  })
}
