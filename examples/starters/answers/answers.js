import { createOnce, EffectRefused, rejected } from 'effectively-once'
import { idempotency, onceOf, operationStatus, streamText } from 'effectively-once/hono'
import { postgres } from 'effectively-once/postgres'
import { Hono } from 'hono'
import { NoAnswer, TOKENS_MAX } from './model.js'

export const TABLES = `
  create table if not exists accounts (customer text primary key, credits int not null);
  create table if not exists answers (customer text, key text, job text, primary key (customer, key));
  insert into accounts values ('customer-1', 20) on conflict do nothing`

/** In place of your authentication. */
const scope = (_c) => 'customer-1'

/** Returns false if the customer has no credit left. */
async function takeCredit(tx, customer) {
  const take = 'update accounts set credits = credits - 1 where customer = $1 and credits > 0'
  return (await tx.query(take, [customer])).rowCount === 1
}

function refund(op, customer) {
  const give = 'update accounts set credits = credits + 1 where customer = $1'
  return op.transaction('refund', async ({ tx }) => void (await tx.query(give, [customer])))
}

async function checkPrompt(c, next) {
  const { prompt } = (await c.req.json().catch(() => null)) ?? {}
  if (typeof prompt !== 'string') return c.json({ code: 'NO_PROMPT' }, 400)
  c.set('prompt', prompt)
  await next()
}

/** `models` has the functions of model.js by name, in the order in which they are tried. */
export function openApp(pool, models) {
  const once = createOnce({ store: postgres(pool) })
  const app = new Hono()

  // #region job
  /** Returns undefined if no model has an answer. */
  async function firstAnswer(op, prompt, { onModel, onText }) {
    for (const [model, ask] of Object.entries(models)) {
      onModel?.(model)
      try {
        return await op.effect(model, {
          request: prompt,
          call: (prompt, { signal }) => ask(prompt, signal, onText),
          classify: (error) => (error instanceof NoAnswer ? 'refused' : undefined),
          delivery: 'at-least-once',
          attemptsMax: 2,
          timeoutMs: 120_000,
          warnAfterMs: 60_000,
        })
      } catch (error) {
        if (!(error instanceof EffectRefused)) throw error
      }
    }
  }

  const answer = once.define('answer', {
    whenCancelled: 'compensate', // refund also a job that is stopped in the queue
    async handler(op, { customer, prompt }) {
      op.onRejected('refund', () => refund(op, customer))
      const text = await firstAnswer(op, prompt, {
        onModel: (model) => op.emit({ model, tokensMax: TOKENS_MAX }),
        onText: (text) => op.emit({ text }),
      })
      return text ?? rejected({ code: 'NO_ANSWER' })
    },
  })
  // #endregion

  // #region accept
  app.post(
    '/answers',
    idempotency(once, { scope, statusPath: '/jobs' }),
    checkPrompt,
    async (c) => {
      const { tx, key, accept } = onceOf(once, c)
      const customer = scope(c)
      if (!(await takeCredit(tx, customer))) return c.json({ code: 'NO_CREDITS' }, 402)
      const job = await accept(answer, { customer, prompt: c.get('prompt') })
      await tx.query('insert into answers values ($1, $2, $3)', [customer, key, job.operation_ref])
      return c.json(job, 202, { location: job.location })
    },
  )
  app.get('/jobs/:ref', operationStatus(once, { scope }))
  // #endregion

  // #region stop
  app.post('/answers/:key/stop', async (c) => {
    const own = 'select job from answers where customer = $1 and key = $2'
    const [row] = (await pool.query(own, [scope(c), c.req.param('key')])).rows
    if (!row) return c.notFound()
    const state = await once.admin.cancel({ id: row.job }, { actor: scope(c), reason: 'stop' })
    return c.json({ state }, state === 'busy' ? 503 : 200)
  })
  // #endregion

  // #region route
  app.post('/text', idempotency(once, { scope, mode: 'run' }), checkPrompt, async (c) => {
    const { op } = onceOf(once, c)
    const isPaid = await op.transaction('pay', ({ tx }) => takeCredit(tx, scope(c)))
    if (!isPaid) return c.json({ code: 'NO_CREDITS' }, 402)
    op.onRejected('refund', () => refund(op, scope(c)))
    return streamText(c, async (stream) => {
      const text = await firstAnswer(op, c.get('prompt'), { onText: (text) => stream.write(text) })
      // The status is chosen already, so only an uncaught refusal can still reject the request.
      if (!text) throw new EffectRefused('answer', { status: null, codes: ['NO_ANSWER'] })
    })
  })
  // #endregion

  app.get('/account', async (c) => {
    const { rows } = await pool.query('select * from accounts where customer = $1', [scope(c)])
    return c.json(rows[0])
  })

  return { once, app }
}
