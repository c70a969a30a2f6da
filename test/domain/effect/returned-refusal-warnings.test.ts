/** A job that succeeds on a returned refusal leaves a trace in the log. */
import { expect, test } from 'vitest'
import { createOnce, type LiveOp } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

/** Runs 60 jobs of one kind and one of another, closes, and returns the fields of the log. */
async function logOf(statusCode: number) {
  const lines: { level: string; code?: string; kind?: string; operationId?: string; count?: number }[] = []
  const at = (level: string) => (fields: object) => lines.push({ level, ...fields })
  const once = createOnce({ store: memory(), logger: { info: at('info'), warn: at('warn'), error: at('error') } })
  const call = () => ({ data: null, error: { statusCode, name: 'no' } })
  const handler = (op: LiveOp<unknown>) => op.effect('send', { request: null, delivery: 'at-least-once', call })
  const kind = { key: (id: number) => id, handler }
  const [confirm, reset] = [once.define('confirm', kind), once.define('reset', kind)]
  for (let job = 0; job < 60; job++) await confirm.add(job)
  await reset.add(0)
  await once.work({ forMs: 10_000 })
  await once.close()
  return lines.filter(({ code }) => code?.startsWith('effect-'))
}

test('each job with a returned 401 is logged as an error, with its id and kind', async () => {
  const lines = await logOf(401)
  expect(new Set(lines.map(({ operationId }) => operationId)).size).toBe(61)
  expect(new Set(lines.map(({ level, code, kind }) => `${level} ${code} ${kind}`))).toEqual(
    new Set(['error effect-denied confirm', 'error effect-denied reset']),
  )
})

test('other returned refusals are summed up for each kind, at the latest by close', async () => {
  const lines = await logOf(422)
  expect(lines.map(({ kind, count = 1 }) => `${kind} ${count}`).sort()).toEqual(['confirm 1', 'confirm 59', 'reset 1'])
})
