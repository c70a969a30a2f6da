/** Runs the code blocks of the manual against the built package, with the names that their pages take for granted. */
import { readFileSync } from 'node:fs'
import express from 'express'
import type pg from 'pg'
import { expect } from 'vitest'
import { withExtracts } from '../../../scripts/docs/extracts.ts'
import { fencesOf } from '../../../scripts/docs/markdown.ts'
import type { ExploredEnd, FakeProvider } from '../../../tools/testing/index.ts'
import { builtTesting } from '../built-explore.ts'
import { sized } from '../sized.ts'
import { transpile } from '../transpile.ts'
import type { Shop } from './explored-checkout.ts'

export type End = ExploredEnd<Shop, FakeProvider>
export type Given = { pool: pg.Pool; provider: FakeProvider }

const built = (entry: string) => import(entry === '' ? 'effectively-once' : `effectively-once/${entry}`)
export const core: Shop = await built('')
export const postgres: Shop['postgres'] = (await built('postgres')).postgres
export const ofExpress: Shop = await built('express')
export const ofLedger: Shop = await built('ledger')
export const ofBullmq: Shop = await built('bullmq')
export const AsyncFunction = (async () => {}).constructor as FunctionConstructor

/**
 * The block of a page that contains `from`, as a function. It gets the names that the block uses, and returns `names`.
 *
 * @param page - A page, or a region of an example that no page shows, as `examples/pay.ts#charge`.
 * @param until - The block is cut here, and begins at `from`.
 */
export function block(page: string, from: string, names: string, until?: string): (uses: object) => Promise<Shop> {
  const text = page.endsWith('.md') ? readFileSync(page, 'utf8') : withExtracts(`\`\`\`ts ${page}\n\`\`\`\n`)
  const { code = '' } = fencesOf(text).find((fence) => fence.code.includes(from)) ?? {}
  expect(code, `${page} has "${from}"`).toContain(until ?? from)
  const part = until === undefined ? code : code.slice(code.indexOf(from), code.indexOf(until, code.indexOf(from)))
  const program = transpile(part)
  return async (uses) => {
    const all = { ...core, ...ofExpress, ...ofLedger, customerOf: () => 'ann', ...uses }
    return {
      ...all,
      ...(await new AsyncFunction(...Object.keys(all), `${program}\nreturn { ${names} }`)(...Object.values(all))),
    }
  }
}

/** The names that most blocks use. */
export function usual({ pool, provider }: Given): Shop {
  const post = async (path: string, request: object, key: string) => {
    const init = { method: 'POST', headers: { 'idempotency-key': key }, body: JSON.stringify(request) }
    const response = await fetch(provider.url + path, init)
    return response.ok ? await response.json() : response
  }
  const createCharge = (request: { reference?: string }, { idempotencyKey }: { idempotencyKey: string }) =>
    post(request.reference?.startsWith('refund') === true ? '/refunds' : '/charges', request, idempotencyKey)
  return { once: core.createOnce({ store: postgres(pool) }), app: express().use(express.json()), post, createCharge }
}

export function kept({ provider }: End): number {
  return provider.effects().reduce((sum, { path }) => sum + (path === '/refunds' ? -1 : 1), 0)
}

export async function outcome(kind: Shop, payload: unknown): Promise<Shop> {
  return (await kind.outcomes([kind.job(payload)]))?.[0]
}

export const EXPLORED: { provider: () => Promise<FakeProvider>; faultsMax: number } = {
  provider: () => builtTesting.fakeProvider(),
  faultsMax: sized(1, 1, 2),
}

const defineRefund = block('docs/payments/refunds.md', 'const refund = once.define', 'refund')

export function withRefund(given: Given): Promise<Shop> {
  const names = usual(given)
  return defineRefund({ ...names, viaProvider: { call: names.createCharge, delivery: 'keyed', provider: 'stripeV1' } })
}
