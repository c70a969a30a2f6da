/**
 * `effectively-once probe URL`: repeats a request to a running service, and counts its effects.
 *
 * @module
 */

import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { type Command, InvalidArgumentError } from 'commander'
import { type ProbeOptions, probe as probeService, TESTS, type TestName } from '../../probe/probe.ts'
import { ProbeRefused } from '../../probe/refusal.ts'
import { textOf } from '../../statement/encoding.ts'
import { type CliIo, ToldError, UsageError } from '../io.ts'
import { refuseMongo } from '../mongodb.ts'
import { endText, headText, rowText } from '../probe-report.ts'
import { flattened, jsonLine } from '../table.ts'

interface ProbeFlags {
  readonly data?: string
  readonly count?: readonly string[]
  readonly database?: string
  readonly header?: readonly string[]
  readonly method?: string
  readonly key?: string | false
  readonly other?: string
  readonly only?: readonly TestName[]
  readonly wait?: number
  readonly bail?: boolean
  readonly json?: boolean
  readonly allowHost?: readonly string[]
  readonly throwAway?: string
}

const EXAMPLE = `http://127.0.0.1:3000/orders --data '{"ref":"{id}","cents":100}' --count 'select count(*) from orders'`
const TEST_NAMES = Object.keys(TESTS).join(', ')
const WAIT_SECONDS_MAX = 3_600

export function probe(program: Command, io: CliIo): void {
  program
    .command('probe')
    .description('repeat a request to a running service, in any language, and check that it has exactly one effect')
    .usage('<url> --data <body> --count <sql> [options]')
    .argument('[url]', 'where the service takes the request')
    .allowExcessArguments()
    .option('-d, --data <body>', 'the body: JSON, a form such as a=1&b=2, or @FILE')
    .option('--count <sql>', 'a query whose number changes with each effect; may be repeated', collect)
    .option('--database <url>', "the service's PostgreSQL database (default: DATABASE_URL)")
    .option('-H, --header <line>', "a header such as 'Authorization: Bearer TOKEN'; may be repeated", collect)
    .option('-X, --method <name>', 'the method (default: POST)')
    .option('--key <name>', 'the header, or the member of the body, that carries the key (default: Idempotency-Key)')
    .option('--no-key', 'send no Idempotency-Key')
    .option('--other <body>', 'another body for the same key (default: --data with one value changed)')
    .option('--only <test...>', `run only these tests: ${TEST_NAMES}`, testNames)
    .option('--wait <seconds>', 'how long to wait for a lease, a worker or a restart', seconds)
    .option('--bail', 'stop at the first failure')
    .option('--json', 'print the result as one JSON value')
    .option('--allow-host <name...>', 'other hosts that the service and the database may be on')
    .option('--throw-away <database>', 'use this database, although its name does not show that it may be hurt')
    .addHelpText(
      'after',
      `\nExample:\n  probe ${EXAMPLE}\n\n` +
        'In the URL, headers, bodies and counts, {id} is a new UUID for each test and {number} a new integer.\n' +
        'The key equals {id}. Name another place for it with --key, or put {id} where the service expects the id of an\n' +
        'event. A body that is neither JSON nor a form needs a Content-Type header. Turn off signature checks for the test.\n\n' +
        'Each request must change the count by the same amount: sum(cents) works, and max(id) does not. The query runs\n' +
        'read-only for at most five seconds, and returns at most one row. If other programs change the count too, add\n' +
        "where ref = '{id}'. For a Unix socket, write --database postgres://app@/shop_test?host=/var/run/postgresql.\n\n" +
        'The probe makes up to about 40 real effects and removes none. It locks tables and ends sessions of the service.\n' +
        'The exit code is 1 if a test failed or was not finished, and 2 if the probe could not start or cannot trust the count.',
    )
    .action(async (url: string | undefined, flags: ProbeFlags, { args }: Command) => {
      if (args.length > 1)
        throw new UsageError(
          `The probe takes one URL. Put quotes around the body and the query, and with npm write "--" first: npm run probe -- ${EXAMPLE}`,
        )
      try {
        const result = await probeService(await optionsOf(url, flags, io))
        io.out(flags.json === true ? jsonLine(result) : endText(result))
        if (!result.passed || io.signal.aborted) throw new ToldError('the probe did not pass')
      } catch (error) {
        if (io.signal.aborted) throw new ToldError('interrupted', { cause: error })
        throw error instanceof ProbeRefused ? new UsageError(flattened(error.message), { cause: error }) : error
      }
    })
}

async function optionsOf(url: string | undefined, flags: ProbeFlags, io: CliIo): Promise<ProbeOptions> {
  const databaseUrl = flags.database ?? io.env['DATABASE_URL']?.trim() ?? ''
  refuseMongo('probe', databaseUrl)
  if (url === undefined) throw new UsageError(`The probe needs the URL of a running service, as in: ${EXAMPLE}`)
  if (flags.count === undefined)
    throw new UsageError("The probe needs a query that counts the effects. Add --count 'select count(*) from orders'")
  if (io.env['NODE_ENV']?.trim() === 'production')
    throw new UsageError(
      'NODE_ENV is production. The probe makes real effects and ends sessions, so run it with NODE_ENV=test',
    )
  const printing = {
    onStart: (start) => io.out(headText(start)),
    onTest: (test) => io.out(rowText(test)),
    onWait: io.progress ?? ((text) => io.err(text)),
  } satisfies Partial<ProbeOptions>
  return {
    url,
    method: flags.method,
    headers: flags.header,
    data: await bodyOf(flags.data, io),
    other: await bodyOf(flags.other, io),
    key: flags.key,
    databaseUrl,
    counts: flags.count,
    only: flags.only,
    bail: flags.bail,
    waitMs: flags.wait === undefined ? undefined : flags.wait * 1_000,
    allowHosts: flags.allowHost ?? [],
    throwAway: flags.throwAway,
    cwd: io.cwd,
    signal: io.signal,
    ...(flags.json === true ? {} : printing),
  }
}

export async function bodyOf(text: string | undefined, { env, cwd }: CliIo): Promise<string | undefined> {
  if (text?.startsWith('@') !== true) return text?.replace(/[\r\n]+$/, '')
  // `npm run probe` changes to the folder of the clone.
  const path = resolve((env['npm_lifecycle_event'] === 'probe' ? env['INIT_CWD'] : undefined) ?? cwd, text.slice(1))
  const bytes = await readFile(path).catch((error: unknown) => {
    throw new UsageError(
      `Cannot read ${flattened(path)} (${(error as NodeJS.ErrnoException).code}). Correct the path after @`,
    )
  })
  const body = textOf(bytes)
  if (body !== undefined) return body.trim()
  throw new UsageError(`${flattened(path)} is not text in UTF-8, UTF-16 or Windows-1252. Save it as UTF-8`)
}

export const collect = (text: string, earlier: readonly string[] = []): string[] => [...earlier, text]

function testNames(text: string, earlier: readonly string[] = []): string[] {
  const names = text.split(',')
  if (!names.every((name) => Object.hasOwn(TESTS, name))) throw new InvalidArgumentError(`The tests are ${TEST_NAMES}.`)
  return [...earlier, ...names]
}

export function seconds(text: string): number {
  const value = Number(text)
  if (value >= 1 && value <= WAIT_SECONDS_MAX) return value
  throw new InvalidArgumentError(`It must be a number from 1 to ${WAIT_SECONDS_MAX}.`)
}
