/** A sign-in counts wrong passwords. Its count is a job here, because every store can show whether that has committed. */
import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import type { RouteOptions } from '../../../src/http/options.ts'
import { createOnce, type OnceOptions } from '../../../src/index.ts'

export function countedRefusalCases(open: () => Promise<OnceOptions<unknown>['store']>): void {
  async function signIn(options: Pick<RouteOptions<Request>, 'commitOn'>) {
    const codes: string[] = []
    const once = createOnce({ store: await open(), onEvent: ({ code }) => codes.push(code) })
    const miss = once.define('miss', { key: (id: string) => id, handler() {} })
    const ids: string[] = []
    const route = idempotency(
      once,
      { scope: () => 'ann', operation: 'POST /login', required: false, ...options },
      async ({ url }) => {
        ids.push(randomUUID())
        await miss.add(String(ids.at(-1)))
        return new Response('answer', { status: Number(new URL(url).hash.slice(1)) })
      },
    )
    async function post(status: number, key?: string) {
      const headers = key === undefined ? {} : { 'idempotency-key': key }
      const response = await route(new Request(`http://127.0.0.1/login#${status}`, { method: 'POST', headers }))
      return [response.status, response.headers.has('idempotency-recorded')]
    }
    const counted = async () =>
      (await Promise.all(ids.map((id) => miss.add(id)))).filter((answer) => answer === 'exists').length
    return { post, counted, isWarned: () => codes.includes('refusal-rolled-back') }
  }

  test.for([401, 403, 429])(
    'a %i rolls its write back with a warning, also if commitOn returns true',
    async (status) => {
      for (const [options, key] of [[{}, randomUUID()], [{ commitOn: () => true }, randomUUID()], [{}]] as const) {
        const { post, counted, isWarned } = await signIn(options)
        expect([await post(status, key), await counted(), isWarned()]).toEqual([[status, false], 0, true])
      }
    },
  )

  test("with 'unstored' each try counts, and its key stays free for the right password", async () => {
    const { post, counted, isWarned } = await signIn({ commitOn: () => 'unstored' })
    const key = randomUUID()
    for (const sent of [key, key, undefined]) expect(await post(401, sent)).toEqual([401, false])
    expect([await post(200, key), await counted(), isWarned()]).toEqual([[200, true], 4, false])
  })

  test.for([408, 500])('a %i never commits, because its handler may still run', async (status) => {
    const { post, counted, isWarned } = await signIn({ commitOn: () => 'unstored' })
    expect([await post(status, randomUUID()), await counted(), isWarned()]).toEqual([[status, false], 0, false])
  })
}
