import { expect, test } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

function start(bytes: number, options: { outcomeBytesMax?: number; jobPayloadBytesMax?: number } = {}) {
  const kind = createOnce({ store: memory(), ...options }).define('import', {
    handler: (_op, text: string) => text.length,
  })
  return kind.start({ scope: 'shop', key: 'file', payload: 'x'.repeat(bytes) })
}

test('a job takes the largest default request, and any payload that outcomeBytesMax allows', async () => {
  expect(await start(1_048_576)).toBe('started')
  expect(await start(8_400_000, { outcomeBytesMax: 9_000_000 })).toBe('started')
})

test('the error for a large payload names the job and its option', async () => {
  await expect(start(2_000, { jobPayloadBytesMax: 1_024 })).rejects.toMatchObject({
    code: 'OUTCOME_TOO_LARGE',
    message: expect.stringMatching(
      /^The payload of the job has more than 1024 bytes \(jobPayloadBytesMax\)(?!.*outcome)/,
    ),
  })
})

test('the error for a large position names the chunk, and no option', async () => {
  const chunk = createOnce({ store: memory() }).chunk({ scope: 'shop', name: 'rows' }, () => 'x'.repeat(70_000))
  await expect(chunk).rejects.toThrow(/^The position of the chunk has more than 65536 bytes(?!.*outcomeBytesMax)/)
})

test('a payload above the limit is not read to its end', async () => {
  const kind = createOnce({ store: memory() }).define('import', { handler: (_op, rows: unknown[]) => rows.length })
  let reads = 0
  const last = {
    get text() {
      return (reads += 1)
    },
  }
  const payload = [...Array.from({ length: 20 }, () => 'x'.repeat(1_000_000)), last]
  await expect(kind.start({ scope: 'shop', key: 'file-1', payload })).rejects.toMatchObject({
    code: 'OUTCOME_TOO_LARGE',
  })
  expect(reads).toBe(0)
})
