/** The private PostgreSQL of `effectively-once/testing`. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { EMBEDDED_POSTGRES, startPostgres } from '../../../tools/services/postgres.ts'
import { fakeProvider } from '../../../tools/testing/provider/fake-provider.ts'

test('a private server refuses a port that is taken, and never uses the server that it finds there', async () => {
  const other = await fakeProvider()
  const port = Number(new URL(other.url).port)
  await expect(startPostgres({ port })).rejects.toMatchObject({ code: 'EADDRINUSE' })
  await expect(fakeProvider({ port })).rejects.toMatchObject({ code: 'EADDRINUSE' })
  await other.stop()
})

test('the install hint names the version that these tests use', () => {
  const { devDependencies } = JSON.parse(readFileSync('package.json', 'utf8'))
  expect(EMBEDDED_POSTGRES).toBe(`embedded-postgres@${devDependencies['embedded-postgres']}`)
})
