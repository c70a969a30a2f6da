/**
 * `effectively-once kill-test URL --start COMMAND`: shows whether all writes of a guarded route are in the guard's transaction.
 *
 * @module
 */

import type { Command } from 'commander'
import { connector } from '../../probe/database.ts'
import { ProbeRefused } from '../../probe/refusal.ts'
import { newIds, requestOf, templateOf } from '../../probe/request.ts'
import { hider, refuseTargets, refuseValuable } from '../../probe/safety.ts'
import { addressOf } from '../database.ts'
import { type CliIo, ToldError, UsageError } from '../io.ts'
import { KillTest } from '../kill-test/test.ts'
import { refuseMongo } from '../mongodb.ts'
import { flattened } from '../table.ts'
import { bodyOf, collect, seconds } from './probe.ts'

interface KillTestFlags {
  readonly start: string
  readonly data?: string
  readonly header?: readonly string[]
  readonly method?: string
  readonly ignore?: readonly string[]
  readonly database?: string
  readonly schema: string
  readonly wait: number
  readonly allowHost?: readonly string[]
  readonly throwAway?: string
}

const WAIT_SECONDS = 60

export function killTest(program: Command, io: CliIo): void {
  program
    .command('kill-test')
    .description(
      'start your server, kill it just before a guarded request commits, and check that no table has changed',
    )
    .argument('<url>', 'a guarded route in the default mode')
    .requiredOption('--start <command>', "starts the server, such as 'npm start'")
    .option('-d, --data <body>', 'the body: JSON, a form such as a=1&b=2, or @FILE')
    .option('-H, --header <line>', "a header such as 'Authorization: Bearer TOKEN'; may be repeated", collect)
    .option('-X, --method <name>', 'the method (default: POST)')
    .option(
      '--ignore <table>',
      "a table that may change outside of the transaction, or 'operation' for jobs; may be repeated",
      collect,
    )
    .option(
      '--database <url>',
      "the server's PostgreSQL database, which it gets as DATABASE_URL (default: DATABASE_URL)",
    )
    .option('--schema <name>', "the schema of this package's tables", 'effectively_once')
    .option('--wait <seconds>', 'how long to wait for a start or an answer', seconds, WAIT_SECONDS)
    .option('--allow-host <name...>', 'other hosts that the database may be on')
    .option('--throw-away <database>', 'use this database, although its name does not show that it may be hurt')
    .addHelpText(
      'after',
      '\nThe test blocks guarded requests, reads every table and runs the handler twice. Nothing else may write to the database.\n' +
        'It does not notice a write that the handler does not await.\n' +
        'The exit code is 1 if the server failed the test, and 2 if the test could not be done.',
    )
    .action(async (url: string, flags: KillTestFlags) => {
      try {
        await test(url, flags, io)
      } catch (error) {
        if (io.signal.aborted) throw new ToldError('interrupted', { cause: error })
        if (!(error instanceof ProbeRefused)) throw error
        throw new UsageError(flattened(error.message).replaceAll(/(?<=[Tt]he )probe/g, 'kill test'), { cause: error })
      }
    })
}

async function test(url: string, flags: KillTestFlags, io: CliIo): Promise<void> {
  const { start, schema, method, header: headers, ignore: ignored = [], allowHost: allowHosts = [], throwAway } = flags
  const databaseUrl = addressOf(flags, io)
  refuseMongo('kill-test', databaseUrl)
  if (process.platform === 'win32')
    throw new UsageError('The kill test needs Linux or macOS. On Windows, run it in WSL')
  if (io.env['NODE_ENV']?.trim() === 'production')
    throw new UsageError('NODE_ENV is production. The kill test makes real effects, so run it with NODE_ENV=test')
  const template = templateOf({ url, method, headers, data: await bodyOf(flags.data, io) })
  refuseTargets(template, databaseUrl, { allowHosts, throwAway })
  const session = await (await connector(databaseUrl, io.cwd))()
  try {
    await refuseValuable(session, databaseUrl, { allowHosts, throwAway })
    await new KillTest({
      start,
      request: requestOf(template, newIds()),
      session,
      schema,
      ignored,
      waitMs: flags.wait * 1_000,
      hide: hider(template, databaseUrl),
      io: { ...io, env: { ...io.env, DATABASE_URL: databaseUrl } },
    }).run()
  } finally {
    await session.end()
  }
}
