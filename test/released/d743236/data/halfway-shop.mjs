// A shop as a user of 0.7.0 has written it. write-halfway.mjs has left each of its jobs halfway, and today's code continues them
// with these same handlers. An upgrade step that changes them goes into `upgrade(options)`, which returns its argument only after
// the user has followed the changelog.
export const NAP_MS = 300_000
export const DAY_MS = 86_400_000
export const EUROS = { amount: 4200, currency: 'EUR' }

/** @param provider - `send(job, step, key)` makes a call, and `look(job, step)` answers for `reconcile`. */
export function defineJobs(once, { provider, rejected }) {
  const kinds = {}
  const job = (name, handler, options) => (kinds[name] = once.define(name, { key: (order) => order, ...options, handler: (op) => handler(stepsOf(op, name), op) }))
  const refundJob = (name, handler) => (kinds[`${name}.refund`] = once.defineRefund(`${name}.refund`, { handler: (op) => handler(stepsOf(op, name), op) }))
  const declared = (direction) => ({ facts: { ...EUROS, direction } })

  function stepsOf(op, name) {
    const keyed = (step, more) => op.effect(step, { request: null, delivery: 'keyed', patienceMs: 0, call: (_, { idempotencyKey }) => provider.send(name, step, idempotencyKey), ...more })
    const unkeyed = (step, more) => keyed(step, { call: () => provider.send(name, step), ...more })
    const reconciled = (step, more) => unkeyed(step, { delivery: 'reconciled', settleAfterMs: 1_000, reconcile: () => provider.look(name, step), ...more })
    const nap = () => op.sleep('nap', NAP_MS)
    const paid = (timeoutMs = DAY_MS) => op.waitFor('paid', { timeoutMs })
    const book = () => op.transaction('book', () => 'booked')
    return { keyed, unkeyed, reconciled, nap, paid, book }
  }

  // Refusals that a call has returned or thrown, and that the handler has caught.
  job('returned-422', async ({ keyed, nap }) => {
    const status = await keyed('mail').catch((error) => error.refusal.status)
    await nap()
    return status
  })
  job('returned-401', ({ keyed, book }) => keyed('mail').then(book))
  for (const name of ['mollie', 'adyen']) {
    job(`failed-at-${name}`, async ({ keyed, nap }) => {
      const end = await keyed('charge', { ...declared('in'), provider: name }).then(() => 'paid', () => 'declined')
      await nap()
      return end
    })
  }
  job('caught-402', async ({ keyed, nap }) => {
    const status = await keyed('charge', declared('in')).catch((error) => error.refusal.status)
    await nap()
    return status
  })

  // Charges and their compensations.
  job('charge-done', ({ keyed, nap, book }) => keyed('charge', declared('in')).then(nap).then(book))
  job('charge-in-doubt', ({ keyed, book }) => keyed('charge', declared('in')).then(book))
  job('charge-throttled', ({ keyed, book }) => keyed('charge', declared('in')).then(book))
  job('charge-reconciled', ({ reconciled, book }) => reconciled('charge', declared('in')).then(book))
  job('charge-unsent', ({ keyed, nap, book }) => nap().then(() => keyed('charge', declared('in'))).then(book))
  for (const name of ['compensation-in-doubt', 'compensation-unsent']) {
    job(name, async ({ keyed, nap }, op) => {
      await keyed('charge', declared('in'))
      op.onRejected('refund', () => keyed('refund', declared('refund')))
      if (name === 'compensation-unsent') await nap()
      return rejected('sold out')
    })
  }
  job('rejects-itself', ({ keyed, nap }) => keyed('charge', declared('in')).then(nap).then(() => rejected('sold out')))
  job('refunds-and-rethrows', async ({ keyed }, op) => {
    await keyed('charge', declared('in'))
    try {
      return await op.transaction('seat', () => provider.seat())
    } catch (error) {
      await keyed('refund', declared('refund'))
      throw error
    }
  })

  // Checkouts that have read their payment, and are then rejected.
  const checkout = (name, before, after) =>
    job(name, async (steps) => {
      await before(steps)
      await steps.paid()
      await after(steps)
      await steps.nap()
      return rejected('sold out')
    }, { whenUnused: { paid: refundJob(name, ({ keyed }) => keyed('back', declared('refund'))) } })
  const nothing = () => {}
  checkout('refunded', nothing, ({ keyed }) => keyed('refund', declared('refund')))
  checkout('refund-was-refused', nothing, ({ keyed }) => keyed('refund', declared('refund')).catch(nothing))
  checkout('not-refunded', ({ keyed }) => keyed('session'), ({ keyed }) => keyed('mail', { mayStay: true }))

  // Refund jobs.
  const undone = (name, handler, direction = 'in') => {
    const undo = refundJob(name, handler)
    job(name, ({ keyed }) => keyed('pay', { ...declared(direction), undo }).then(() => rejected('sold out')))
  }
  undone('refund-done', ({ keyed, nap, book }) => keyed('refund', declared('refund')).then(nap).then(book))
  undone('refund-in-doubt', ({ keyed, book }) => keyed('refund', declared('refund')).then(book))
  undone('refund-unsent', ({ keyed, nap, book }) => nap().then(() => keyed('refund', declared('refund'))).then(book))
  undone('reversal-in-doubt', ({ keyed, book }) => keyed('reverse', declared('reversal')).then(book), 'out')

  // Keyed calls.
  job('key-sent', ({ keyed, book }) => keyed('charge', declared('in')).then(book))
  job('key-unread', ({ keyed, book }) => keyed('charge', { ...declared('in'), call: (_request) => provider.send('key-unread', 'charge') }).then(book))
  job('key-unread-throttled', ({ keyed, book }) => keyed('charge', { ...declared('in'), call: (_request) => provider.send('key-unread-throttled', 'charge') }).then(book))
  job('key-own', ({ keyed, book }, op) => keyed('charge', { ...declared('in'), key: `invoice:${op.key}`, call: (_request) => provider.send('key-own', 'charge', `invoice:${op.key}`) }).then(book))

  // Looks and proofs.
  job('looked-once-of-two', ({ reconciled, book }) => reconciled('charge', { ...declared('in'), looks: 2 }).then(book))
  job('looked-too-early', ({ reconciled, book }) => reconciled('charge', { ...declared('in'), settleAfterMs: 120_000 }).then(book))
  job('looked-and-throttled', ({ reconciled, book }) => reconciled('charge', declared('in')).then(book))
  job('proved-early', ({ unkeyed, book }) => unkeyed('charge', { ...declared('in'), delivery: 'at-most-once' }).then(book))

  // Open payments.
  for (const [name, timeoutMs] of [['open-then-paid', DAY_MS], ['open-then-abandoned', NAP_MS], ['open-and-may-stay', NAP_MS]]) {
    job(name, async ({ keyed, paid, book }) => {
      await keyed('intent', { ...declared('in'), provider: 'stripeV1', ...(name === 'open-and-may-stay' && { mayStay: true }) })
      return (await paid(timeoutMs)).timedOut ? rejected('unpaid') : await book()
    })
  }
  job('open-but-booked', ({ keyed, book }) => keyed('intent', { ...declared('in'), provider: 'stripeV1' }).then(() => provider.seat()).then(book))

  // Jobs whose process was killed.
  for (const name of ['crashed-once', 'crashed-thrice', 'crashed-beside']) {
    job(name, ({ keyed, book }) => keyed('charge', declared('in')).then(book), { leaseMs: 1_000 })
  }
  return kinds
}
