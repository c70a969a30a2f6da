/** What `restored` and the timeline of a job in doubt say to the operator. */
import { expect, test } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import { onPostgres } from '../../support/scenes/list.ts'

const RESTORED = ['restored', '--from', '1h', '--to', '1s', '--confirm', '--actor', 'ann', '--reason', 'test']

test('a mistyped sequence is a usage error that names it, and nothing is changed', async (context) => {
  const { once, cli } = await onPostgres(context)
  expect(await cli(...RESTORED, '--keep-sequence', 'public.invoce_seq')).toEqual({
    code: 2,
    out: expect.stringContaining('"public.invoce_seq"'),
  })
  expect(await once.admin.audit()).toEqual([])
})

test('the timeline of a job in doubt tells no crash and no call that were only assumed', async (context) => {
  const { store, cli } = await onPostgres(context)
  const once = createOnce({ store, quiet: true })
  context.onTestFinished(() => once.close())
  const pay = once.define('pay', {
    key: () => 'order',
    handler: (op) => op.effect('charge', { request: null, delivery: 'at-most-once', call: () => null }),
  })
  await pay.add(null)
  expect((await cli(...RESTORED)).code).toBe(0)
  const id = (await once.admin.unfinished({ states: ['processing'] }))[0]?.id ?? ''
  expect((await cli('show', id)).out).not.toContain('crashed')
  await once.work({ forMs: 10_000 })
  const { out } = await cli('show', id)
  expect(out).toMatch(/continued after the restore.*may have made the call charge in the lost window/s)
  expect(out).not.toMatch(/crashed|pay made the call/)
})
