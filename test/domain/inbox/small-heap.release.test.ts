/** Bodies within the limits on size, in a process with a heap of 256 MB. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { programOf } from '../../support/processes/program.ts'

async function inSmallHeap<Printed = Record<string, unknown>>(scene: string): Promise<Printed> {
  const given = ['--max-old-space-size=256', await programOf('heavy-bodies.ts'), scene]
  return JSON.parse((await promisify(execFile)(process.execPath, given)).stdout) as Printed
}

const each = (results: object, value: string) => Object.fromEntries(Object.keys(results).map((name) => [name, value]))

test('a message whose body would not fit the heap is quarantined, in any encoding or envelope', async () => {
  const { outcomes, reasons } = await inSmallHeap<{ outcomes: object; reasons: string[] }>('too heavy')
  expect(outcomes).toEqual(each(outcomes, 'quarantined'))
  expect(reasons).toEqual(Array(12).fill('undecodable'))
})

test('10 MB of order lines and a file of 16 MB are applied', async () => {
  expect(await inSmallHeap('large')).toEqual({
    lines: 'applied',
    file: 'applied',
    bytes: 'applied',
    escapes: 'applied',
  })
})

test('messages that fit the heap only one at a time are all applied', async () => {
  const outcomes = await inSmallHeap('many')
  expect(outcomes).toEqual(each(outcomes, 'applied'))
})

test('a consumer applies a prefetch of such messages, also after they have waited', async () => {
  expect(await inSmallHeap('queue')).toEqual({ applied: 8, left: 0 })
})

test('a webhook whose body would not fit the heap gets 413, and one with a file of 20 MB runs', async () => {
  expect(await inSmallHeap('webhook')).toEqual({ objects: 413, fields: 413, file: 200 })
})
