// Handlers that compensate, as a user of 0.7.0 has written them. write-left.mjs has left each of their jobs waiting or refused, and
// today's code continues them. `declared` holds the options that the changelog asks for.
export const NAP_MS = 300_000

/** @param world - `apply(job, step, key)` makes a change, and `check(job)` throws while the job's booking is down. */
export function defineJobs(once, { world, rejected, declared = {} }) {
  const kinds = {}
  const job = (name, handler, options) => (kinds[name] = once.define(name, { key: (order) => order, backoff: { minMs: 3_000, maxMs: 3_000 }, ...options, handler: (op) => handler(stepsOf(op, name), op) }))
  const euros = (direction) => ({ facts: { amount: 4200, currency: 'EUR', direction } })

  function stepsOf(op, name) {
    const write = (step) => op.transaction(step, () => world.apply(name, step))
    const keyed = (step, more) => op.effect(step, { request: null, delivery: 'keyed', patienceMs: 0, call: (_, { idempotencyKey }) => world.apply(name, step, idempotencyKey), ...more })
    const alert = () => op.effect('alert', { request: null, delivery: 'at-least-once', call: () => world.apply(name, 'alert') })
    const book = () => op.transaction('book', () => (world.check(name), world.apply(name, 'book')))
    const refused = () => keyed('payout', { call: () => new Response(null, { status: 422 }) })
    const release = () => op.onRejected('release', () => write('release'))
    return { write, keyed, alert, book, refused, release, nap: () => op.sleep('nap', NAP_MS) }
  }

  // The booking fails, the handler reacts, and the error is thrown again. 0.7.0 has then booked those with "booked" in their name.
  const reactions = { 'gave-back': ({ write }) => write('back'), 'called-back': ({ keyed }) => keyed('back'), alerted: ({ alert }) => alert() }
  for (const [name, react] of Object.entries(reactions)) {
    for (const kind of [name, `${name}-twice`, `${name}-and-booked`]) {
      job(kind, async (steps) => {
        await steps.book().catch(async (error) => {
          await react(steps)
          throw error
        })
        await steps.nap()
        await steps.write('ship')
      })
    }
  }
  job('unlocked', ({ book, write }) => book().finally(() => write('unlock')))
  job('only-failed', ({ book, write }) => book().then(() => write('ship')))

  // Refused jobs.
  job('hold-of-starter', ({ release, refused }) => (release(), refused()), declared)
  job('hold-of-step', async ({ write, release, refused }) => (await write('hold'), release(), refused()))

  // A compensation before the first step.
  for (const name of ['early-unbegun', 'early-unbegun-then-cancelled', 'early-begun']) {
    job(name, async ({ release, write, nap }) => (release(), await write('answer'), nap()), declared)
  }

  const undo = (kinds.undo = once.defineRefund('undo', { handler: (op) => stepsOf(op, 'repaid').keyed('undo', euros('refund')) }))
  job('repaid', async ({ keyed, nap }) => {
    await keyed('charge', { ...euros('in'), undo })
    await keyed('refund', euros('refund'))
    await nap()
    return rejected('sold out')
  })

  job('sleeps-until', async ({ write }, op) => {
    await op.sleepUntil('end', new Date(await op.memo('at', () => Date.now() + NAP_MS)))
    await write('ship')
  })
  return kinds
}
