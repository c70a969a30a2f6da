/** The test of every framework's example: an order, its retry, and the same key with another order. */
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect } from 'vitest'
import { freePort } from '../../../tools/services/postgres.ts'
import { withRunnable } from '../compiled-example.ts'
import { copyFor } from '../example.ts'
import { quickPglite } from '../quick-pglite.ts'

/** Starts the example as a process in a folder of its own, sends it three requests and checks the answers. */
export function placesOneOrder(file: string, databaseUrl: string): Promise<void> {
  return withRunnable(file, (program) => servesOneOrder(program, file, databaseUrl))
}

async function servesOneOrder(program: string, file: string, databaseUrl: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'effectively-once-example-'))
  const quick = await quickPglite(copyFor(file))
  const child = spawn(process.execPath, [...quick.args, program], {
    cwd: folder,
    env: {
      ...process.env,
      ...quick.env,
      DATABASE_URL: databaseUrl,
      PORT: String(await freePort()),
    },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const ended = new Promise((resolve) => child.once('exit', resolve))
  try {
    const url = await new Promise<string>((resolve, reject) => {
      createInterface({ input: child.stdout }).once('line', resolve)
      child.once('exit', () => reject(new Error(`${file} did not start`)))
    })
    await answersOneOrder((init) => fetch(new URL('/orders', url), init), file)
  } finally {
    child.kill('SIGKILL')
    await ended
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Sends the three requests. */
export async function answersOneOrder(send: (init: RequestInit) => Promise<Response>, name: string): Promise<void> {
  const post = (body: string) =>
    send({
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': `k-${name}`, 'x-tenant': name },
      body,
    })
  const [first, retry, reused] = [await post('{"cents":42}'), await post('{"cents":42}'), await post('{"cents":43}')]
  expect(first.status).toBe(201)
  expect(retry.headers.get('idempotent-replayed')).toBe('true')
  expect(retry.headers.get('location')).toBe(first.headers.get('location'))
  expect(await retry.text()).toBe(await first.text())
  expect(reused.status).toBe(422)
}
