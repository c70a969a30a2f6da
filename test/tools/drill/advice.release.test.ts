/** The advice, the tokens and the deaths on the terminal, from real runs of single windows. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, inject, onTestFinished, test } from 'vitest'
import { command } from '../../support/built.ts'
import { DRILL_MS } from './verdicts.ts'

async function cli(...words: readonly string[]): Promise<{ readonly code: number; readonly out: string }> {
  const reports = await mkdtemp(join(tmpdir(), 'advice-'))
  onTestFinished(() => rm(reports, { recursive: true, force: true }))
  const all = [command(), 'drill', ...words, '--throw-away', 'postgres', '--workers', '1', '--reports', reports]
  const env = { ...process.env, DATABASE_URL: inject('postgresUrl') }
  return new Promise((settle) => {
    execFile(process.execPath, all, { env }, (error, out) => settle({ code: Number(error?.code ?? 0), out }))
  })
}

test(
  'a replay names the index that is missing, with the columns of the look-up and without their values',
  async () => {
    const { code, out } = await cli(
      'replay',
      'd2:test/tools/drill/handlers/check-then-insert.ts:during:before:sql:2:insert+into+orders',
    )
    expect(code).toBe(1)
    expect(/^ {3}fix: (.*)$/m.exec(out)?.[1]).toBe(
      'Two tries found no row with `select from orders`, and both ran `insert into orders`: create a unique index on `orders (ref)`, and treat a conflict as a repeat.',
    )
    expect(out).toContain('guide: effectively-once/docs/operate/drill-findings.md#missing-unique-index')
  },
  DRILL_MS,
)

test(
  'a drill that passes reports a process that died, and the token of a passed window runs it again',
  async () => {
    const { code, out } = await cli(
      'test/tools/drill/handlers/dies-and-shouts.ts',
      '--only',
      'connection reset',
      '--tokens',
    )
    expect(code, out).toBe(0)
    expect(
      out.match(/^NOTE: the process ended by itself in 1 window.*\n.*'error' event of Client.*pool\.on\('connect'/gm),
    ).toHaveLength(1)
    const [, token = ''] = /^one effect +(\S+:reset:\S+)$/m.exec(out) ?? []
    const again = await cli('replay', token)
    expect(again.code, again.out).toBe(0)
    expect(again.out).toContain("process 1: ends by itself: unhandled 'error' event of Client")
    expect(again.out).not.toMatch(/(?!\n)\p{Cc}/u)
    expect(again.out).toMatch(/^ +working$/m)
  },
  DRILL_MS,
)
