/** An operation continues on the path that it took after a failed step. The cases hold on every store. */
import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import type { Store } from '../../../../src/contracts/store/store.ts'
import {
  createOnce,
  type Delivery,
  type LiveOnce,
  type LiveOp,
  type RunOptions,
  rejected,
  type Warning,
} from '../../../../src/index.ts'
import { OnceError } from '../../../../src/shared/errors.ts'
import { keyOf } from '../../../support/scenes/card.ts'

export const SECRET = 'ada@example.com'
const CRASH = new Error('stands for a crash')

class Taken extends Error {
  readonly code = 'TAKEN'
}

/** One booking, whose seat is taken until `free` is called. */
export class Booking {
  readonly operation: { scope: string; key: string; payload: null } = {
    scope: 'shop',
    key: randomUUID(),
    payload: null,
  }
  readonly warnings: Warning[] = []
  /** The calls that were made, and the seat if its step succeeded. */
  readonly done: string[] = []
  readonly once: LiveOnce<unknown>
  failure: Error | undefined = new Taken(`seat of ${SECRET}`)

  constructor(store: Store<unknown>, isEncrypted = false) {
    const encryption = isEncrypted ? { current: 'a', keys: { a: keyOf(1) }, refusePlain: true } : undefined
    const secrets = isEncrypted ? { current: 's', keys: { s: keyOf(2) } } : undefined
    this.once = createOnce({ store, encryption, secrets, onEvent: (warning) => this.warnings.push(warning) })
  }

  free(): void {
    this.failure = undefined
  }

  redrive(): Promise<string> {
    const { scope, key } = this.operation
    return this.once.admin.redrive({ scope, key }, { actor: 'ada', reason: 'the seat is free' })
  }

  seat(op: LiveOp<unknown>, type: 'transaction' | 'memo' = 'transaction'): Promise<void> {
    return op[type]('seat', () => {
      if (this.failure !== undefined) throw this.failure
      this.done.push('seat')
    })
  }

  async call(op: LiveOp<unknown>, name: string, delivery: Delivery = 'keyed', then?: () => void): Promise<void> {
    const call = (_: unknown, { idempotencyKey }: { readonly idempotencyKey: string }) => {
      this.done.push(name)
      then?.()
      return idempotencyKey
    }
    await op.effect(name, { request: {}, delivery, patienceMs: 0, call })
  }

  /** @param delivery - With `at-least-once` the call may stay, so it compensates for nothing. */
  async seatAndUnlock(op: LiveOp<unknown>, crashes = false, delivery: Delivery = 'at-least-once'): Promise<void> {
    try {
      await this.seat(op)
    } finally {
      await this.call(op, 'unlock', delivery)
      if (crashes) await Promise.reject(CRASH)
    }
  }

  /** Refunds if the seat fails with an error that `isExpected`. The first refund is followed by a crash. */
  refunding(isExpected: (error: unknown) => boolean, type?: 'memo'): (op: LiveOp<unknown>) => Promise<string> {
    return async (op) => {
      try {
        await this.seat(op, type)
        return 'booked'
      } catch (error) {
        if (!isExpected(error)) throw error
        await this.call(op, 'refund')
        if (op.fence === 1n) throw CRASH
        return 'refunded'
      }
    }
  }

  /** The value of one attempt, or the code or message of its error. */
  attempt(handler: (op: LiveOp<unknown>) => Promise<unknown>, options?: RunOptions): Promise<unknown> {
    return this.once.run(this.operation, handler, options).then(
      ({ value }) => value,
      (error: Error & { readonly code?: string }) => error.code ?? error.message,
    )
  }
}

export const isTaken = (error: unknown): boolean => (error as Taken).code === 'TAKEN'

export function failureCases(booking: () => Booking): void {
  test.each([
    ['transaction', {}],
    ['memo', {}],
    ['transaction', { unordered: true }],
  ] as const)('I12: a failed %s does not run again after its refund, with options %j', async (type, options) => {
    const b = booking()
    const handler = b.refunding(isTaken, type === 'memo' ? type : undefined)
    expect(await b.attempt(handler, options)).toBe(CRASH.message)
    b.free()
    expect(await b.attempt(handler, options)).toBe('refunded')
    expect([b.done, b.warnings]).toEqual([['refund'], []])
  })

  test('the failure is stored before the next step begins, and `show` has its error only with `data`', async () => {
    const b = booking()
    const { scope, key } = b.operation
    const shown = await b.attempt(async (op) => {
      await b.seat(op).catch(() => {})
      return await op.memo('look', async () =>
        (await b.once.admin.show({ scope, key }))?.steps.map(({ name, type, state }) => [name, type, state]),
      )
    })
    expect(shown).toEqual([['seat', 'transaction', 'refused']])
    expect(JSON.stringify(await b.once.admin.show({ scope, key }))).not.toContain(SECRET)
    expect((await b.once.admin.show({ scope, key }, { data: true }))?.steps[0]?.result).toContain(SECRET)
  })

  test.each([{}, { unordered: true }])(
    'a failure that leaves the handler after a call that may stay is forgotten, with options %j',
    async (options) => {
      const b = booking()
      const handler = (op: LiveOp<unknown>) => b.seatAndUnlock(op)
      expect([await b.attempt(handler, options), await b.attempt(handler, options)]).toEqual(['TAKEN', 'TAKEN'])
      b.free()
      expect(await b.attempt(handler, options)).toBeUndefined()
      expect([b.done, b.warnings]).toEqual([['unlock', 'seat'], []])
    },
  )

  test.each([{}, { unordered: true }])(
    'a failure that leaves the handler after a keyed call parks, and a redrive runs its step, with options %j',
    async (options) => {
      const b = booking()
      const handler = (op: LiveOp<unknown>) => b.seatAndUnlock(op, false, 'keyed')
      expect(await b.attempt(handler, options)).toBe('TAKEN')
      b.free()
      expect([await b.attempt(handler, options), await b.redrive()]).toEqual(['OPERATION_PARKED', 'redriven'])
      expect([await b.attempt(handler, options), b.done]).toEqual([undefined, ['unlock', 'seat']])
      expect(b.warnings.map(({ code }) => code)).toEqual(['job-parked'])
    },
  )

  test.each([
    ['stored', new Taken()],
    ['retryable', new OnceError('TOO_BUSY', 'slow')],
  ])('a %s failure is also forgotten if a crash ended its `finally`', async (_what, failure) => {
    const b = booking()
    b.failure = failure
    const handler = (op: LiveOp<unknown>) => b.seatAndUnlock(op, op.fence === 1n)
    await b.attempt(handler)
    b.free()
    expect(await b.attempt(handler)).toBe(failure.code)
    expect(await b.attempt(handler)).toBeUndefined()
    expect(b.done).toEqual(['unlock', 'seat'])
  })

  test.each([
    ['stored', new Taken()],
    ['retryable', new OnceError('TOO_BUSY', 'slow')],
  ])('a %s failure also parks if a crash came after its keyed call', async (_what, failure) => {
    const b = booking()
    b.failure = failure
    const handler = (op: LiveOp<unknown>) => b.seatAndUnlock(op, op.fence === 1n, 'keyed')
    await b.attempt(handler)
    b.free()
    await b.attempt(handler)
    expect([await b.attempt(handler), await b.redrive()]).toEqual(['OPERATION_PARKED', 'redriven'])
    expect([await b.attempt(handler), b.done]).toEqual([undefined, ['unlock', 'seat']])
  })

  test.each([
    ['stored', new Taken()],
    ['retryable', new OnceError('TOO_BUSY', 'slow')],
  ])(
    'a forgotten failure does not let its step run after a later %s failure has led to a refund',
    async (_what, failure) => {
      const b = booking()
      const handler = async (op: LiveOp<unknown>) => {
        try {
          await b.seatAndUnlock(op)
          return 'booked'
        } catch (error) {
          if (op.fence === 1n) throw error
          await b.call(op, 'refund')
          if (op.fence === 2n) throw CRASH
          return 'refunded'
        }
      }
      await b.attempt(handler)
      b.failure = failure
      await b.attempt(handler)
      b.free()
      expect([await b.attempt(handler), b.done]).toEqual(['refunded', ['unlock', 'refund']])
    },
  )

  test.each(['keyed', 'at-least-once'] as const)(
    'a handler that tests the class of a stored failure is stopped, while its %s refund is in doubt',
    async (delivery) => {
      const b = booking()
      const handler = (op: LiveOp<unknown>) =>
        b.seat(op).catch(async (error: unknown) => {
          if (!(error instanceof Taken)) throw error
          await b.call(op, 'refund', delivery, () => {
            throw new Error('no answer')
          })
        })
      await b.attempt(handler)
      b.free()
      await expect(b.once.run(b.operation, handler)).rejects.toThrow(/lost its class.*STEP_CHANGED/)
      expect([await b.attempt(handler), b.done]).toEqual(['STEP_CHANGED', ['refund']])
    },
  )

  test('a retryable error is not stored, and its step is refused while the refund after it has not been reached', async () => {
    const b = booking()
    b.failure = new OnceError('TOO_BUSY', 'slow')
    const catching = (code: string) => (op: LiveOp<unknown>) =>
      b.seatAndUnlock(op).catch(async (error: OnceError) => {
        if (error.code !== code) throw error
        await b.call(op, 'refund')
        if (op.fence === 1n) throw CRASH
        return 'refunded'
      })
    const handler = catching('TOO_BUSY')
    await b.attempt(handler)
    b.free()
    expect([await b.attempt(handler), await b.attempt(handler)]).toEqual(['STEP_CHANGED', 'STEP_CHANGED'])
    expect([await b.attempt(catching('STEP_CHANGED')), b.done]).toEqual(['refunded', ['unlock', 'refund']])
  })

  test('without an order, no step follows a retryable error', async () => {
    const b = booking()
    b.failure = new OnceError('TOO_BUSY', 'slow')
    const handler = b.refunding(() => true)
    expect(await b.attempt(handler, { unordered: true })).toBe('TOO_BUSY')
    b.free()
    expect([await b.attempt(handler, { unordered: true }), b.done]).toEqual(['booked', ['seat']])
  })

  test.each([{}, { unordered: true }])(
    'a failure beside a parallel step does not stay, with options %j',
    async (options) => {
      const b = booking()
      const handler = async (op: LiveOp<unknown>) => (await Promise.all([b.seat(op), b.call(op, 'mail')])).length
      expect(await b.attempt(handler, options)).toBe('TAKEN')
      b.free()
      expect([await b.attempt(handler, options), b.done]).toEqual([2, ['mail', 'seat']])
    },
  )

  test('a renamed step that is caught leads to no refund', async () => {
    const b = booking()
    b.free()
    await b.attempt((op) => b.seat(op).then(() => Promise.reject(CRASH)))
    const renamed = (op: LiveOp<unknown>) => op.transaction('place', () => {}).catch(() => b.call(op, 'refund'))
    expect([await b.attempt(renamed), b.done]).toEqual(['STEP_CHANGED', ['seat']])
  })

  test.each(['transaction', 'memo'] as const)('a %s that returns rejected() fails with the cure', async (type) => {
    const b = booking()
    const running = b.once.run(b.operation, (op) => op[type]('seat', () => rejected('sold out') as unknown))
    await expect(running).rejects.toThrow('rejected() from the handler')
  })
}
