/** A webhook route from the built package, whose files have other paths than the sources. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { install } from '../../support/built.ts'

const PROGRAM = `import { createOnce } from 'effectively-once'
import { webhook } from 'effectively-once/fetch'
import { memory } from 'effectively-once/testing'
import { stripe } from 'effectively-once/webhooks'
const from = stripe({ secrets: 'whsec_test' })
const route = webhook(createOnce({ store: memory() }), { from }, () => {})
const request = new Request('http://127.0.0.1/', from.sign({ id: 'evt_1' }))
await request.json()
await route(request)`

test('the warning about a body parser names the line of the route', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'eo-webhook-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await install(folder, 'effectively-once')
  await writeFile(join(folder, 'shop.mjs'), PROGRAM)
  const { stderr } = await promisify(execFile)(process.execPath, ['shop.mjs'], { cwd: folder })
  expect(stderr).toMatch(/webhook stripe \(at .*shop\.mjs:6\) answered 500\. A body parser/)
})
