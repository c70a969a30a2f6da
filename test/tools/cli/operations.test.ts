/** The commands for people, through the same function as the command line, on a database. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { migratedDatabase } from '../../support/database.ts'

let database: { readonly url: string; drop(): Promise<void> }
let pool: pg.Pool
let once: LiveOnce<pg.PoolClient>
let folder: string

beforeAll(async () => {
  database = await migratedDatabase()
  pool = new pg.Pool({ connectionString: database.url, max: 3 })
  once = createOnce({ store: postgres(pool) })
  folder = await mkdtemp(join(tmpdir(), 'effectively-once-cli-'))
  await writeFile(
    join(folder, 'effectively-once.config.mjs'),
    `import { createRequire } from 'node:module'
import { createOnce } from '${pathToFileURL(resolve('src/index.ts')).href}'
import { postgres } from '${pathToFileURL(resolve('src/adapters/stores/postgres/index.ts')).href}'
const pg = createRequire('${resolve('package.json')}')('pg')
export const once = createOnce({ store: postgres(new pg.Pool({ connectionString: '${database.url}', max: 1, allowExitOnIdle: true, idleTimeoutMillis: 100 })) })
`,
  )
})
afterAll(async () => {
  await pool.end()
  await database.drop()
  await rm(folder, { recursive: true, force: true })
})

async function cli(...words: string[]) {
  const [out, err]: [string[], string[]] = [[], []]
  const code = await run(words, '0.0.0', {
    out: (text) => out.push(text),
    err: (text) => err.push(text),
    env: {},
    cwd: folder,
    signal: new AbortController().signal,
  })
  return { code, out: out.join('\n'), err: err.join('\n') }
}

const PERSON = ['--actor', 'ann', '--reason', 'ticket 4711']
const letter = (key: string) =>
  once.run({ scope: ['acme', 'letter'], key, payload: null }, (op) =>
    op.effect('send', {
      request: null,
      delivery: 'at-most-once',
      call: () => Promise.reject(Object.assign(new Error('no answer'), { status: 500 })),
    }),
  )

test('I11, I16: an unknown effect is listed with its age and resolved by a person, who is written to the audit', async () => {
  await expect(letter('l-1')).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  const listed = await cli('list', '--json')
  expect(listed.code).toBe(0)
  const { operations } = JSON.parse(listed.out) as {
    readonly operations: readonly { readonly id: string; readonly state: string; readonly unknownEffects: unknown }[]
  }
  expect(operations).toMatchObject([{ state: 'unknown', unknownEffects: [{ name: 'send' }] }])
  const id = operations[0]?.id ?? ''
  expect((await cli('list')).out).toMatch(new RegExp(`^${id} {2}unknown .* send \\(\\d+ s, provider key \\S+\\)$`, 'm'))
  const proof = ['--effect', 'send', '--found', '{"id":"t-1"}']
  expect(await cli('resolve', id, ...proof)).toMatchObject({ code: 2, err: expect.stringContaining('--actor') })
  expect(await cli('resolve', id, '--effect', 'send', ...PERSON)).toMatchObject({ code: 2 })
  expect(await cli('resolve', ...proof, ...PERSON)).toMatchObject({ code: 2 })
  expect(await cli('resolve', id, '--found', '{', ...PERSON)).toMatchObject({ code: 2 })
  expect(await cli('resolve', id, '--effect', 'send', '--found', '{"id":9007199254740993}', ...PERSON)).toMatchObject({
    code: 2,
    err: expect.stringContaining('would lose digits'),
  })
  expect(await cli('resolve', id, '--found', '1', ...PERSON)).toMatchObject({
    code: 1,
    err: expect.stringContaining('Did you mean --effect send?'),
  })
  expect(await cli('redrive', id, ...PERSON)).toMatchObject({ code: 1, err: expect.stringContaining('only a retry') })
  expect(await cli('resolve', id, ...proof, ...PERSON, '--json')).toMatchObject({
    code: 0,
    out: '{"answer":"resolved"}',
  })
  expect(await cli('resolve', id, ...proof, ...PERSON)).toMatchObject({
    code: 1,
    err: expect.stringContaining('decided'),
  })
  expect(await letter('l-1')).toMatchObject({ state: 'succeeded', value: { id: 't-1' } })
  expect((await cli('list')).out).toBe('Nothing needs attention.')
  const { rows } = await pool.query('select actor, act, subject, reason from effectively_once.audit')
  expect(rows).toEqual([{ actor: 'ann', act: 'effect.resolve', subject: `${id}/send`, reason: 'ticket 4711' }])
})

test('SC54, I16: a parked operation is redriven by a person only', async () => {
  const work = (fails: boolean) =>
    once.run(
      { scope: 'parked', key: 'p-1', payload: null },
      () => {
        if (fails) throw new Error('no')
        return 'done'
      },
      { failuresMax: 1 },
    )
  await expect(work(true)).rejects.toThrow('no')
  await expect(work(false)).rejects.toMatchObject({ code: 'OPERATION_PARKED' })
  const { operations } = JSON.parse((await cli('list', '--state', 'parked', '--json')).out)
  const id = operations[0].id as string
  expect(await cli('redrive', id)).toMatchObject({ code: 2 })
  expect(await cli('redrive', id, ...PERSON)).toMatchObject({ code: 0, out: 'redriven' })
  expect(await work(false)).toMatchObject({ value: 'done' })
  expect(await cli('redrive', id, ...PERSON, '--json')).toMatchObject({ code: 1 })
})

test('I11, I16: a payment that came after its refusal is listed, reported by resolve, and accounted for by a person', async () => {
  const { value: providerKey } = await once.run({ scope: 'late', key: 'p-1', payload: null }, async (op) => {
    let sent = ''
    const call = (_request: null, { idempotencyKey }: { readonly idempotencyKey: string }) => {
      sent = idempotencyKey
      return Promise.reject(Object.assign(new Error('declined'), { status: 402 }))
    }
    await op.effect('pay', { request: null, delivery: 'keyed', call }).catch(() => {})
    return sent
  })
  const proof = ['--provider-key', String(providerKey), '--found', '{"id":"pay_1"}', ...PERSON]
  expect(await cli('resolve', ...proof)).toMatchObject({ code: 1, err: expect.stringContaining('unaccounted') })
  expect((await cli('list', '--only', 'effects')).out).toMatch(
    new RegExp(`^\\S+ {2}\\d+ s +\\["late"\\] +pay +yes +${providerKey} +extra +- +-$`, 'm'),
  )
  expect(JSON.parse((await cli('list', '--json')).out)).toMatchObject({ effects: [{ providerKey, applied: true }] })
  expect(await cli('account', String(providerKey), ...PERSON)).toMatchObject({ code: 0, out: 'accounted' })
  expect(await cli('account', String(providerKey), ...PERSON)).toMatchObject({ code: 1 })
  expect((await cli('list', '--only', 'effects')).out).toMatch(/^Nothing matches/)
})

test.each(['--whole-operation', '--effect=send'])(
  'I16: the command that `resolve %s` prints undoes it',
  async (flag) => {
    await expect(letter(flag)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    const id = (await once.admin.unfinished()).at(-1)?.id ?? ''
    const { err } = await cli('resolve', id, flag, '--found', '1', '--config', 'effectively-once.config.mjs', ...PERSON)
    const words = /effectively-once (undo .* --config .*)`/.exec(err)?.[1]?.split(' ') ?? []
    expect(await cli(...words)).toMatchObject({ code: 0, out: 'undone', err: expect.stringContaining('Next: ') })
    await expect(letter(flag)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  },
)
