/**
 * `effectively-once doctor`: runs all checks of the database and the program, and fails if one endangers the guarantee or stops
 * the application.
 *
 * @module
 */

import type { Command } from 'commander'
import type { Check, Finding } from '../../../src/contracts/store/admin/doctor-checks.ts'
import { findConfig } from '../config.ts'
import { checksOf, failureOf } from '../doctor/checks.ts'
import { type CliIo, ToldError } from '../io.ts'
import { type OnceFlags, onceOptions, withOnce } from '../load-once.ts'
import { flattened, jsonLine, paragraphs } from '../table.ts'

interface DoctorFlags extends OnceFlags {
  readonly accept?: readonly string[]
}

export interface DoctorReport {
  /** No finding is an error. */
  readonly ok: boolean
  readonly findings: readonly (Finding & { readonly check: string })[]
  readonly passed: readonly string[]
  readonly unchecked: readonly { readonly check: string; readonly cause: string }[]
}

const NOT_ACCEPTED = '--accept does not apply, because this error has kept a check from running.'

const NOTES = `
Run it after \`migrate\`, with the application's role. It writes nothing. It exits with 1 if a finding endangers
the guarantee or stops the application.`

export function doctor(program: Command, io: CliIo): void {
  onceOptions(program.command('doctor').description('check the database and its settings before a deploy'))
    .option('--accept <code...>', 'report these errors as warnings, such as fsync on Neon')
    .addHelpText('after', NOTES)
    .action(async (flags: DoctorFlags) => {
      const hasProgram = findConfig(flags.config, io) !== undefined
      // Without `isLong`, a slow command calls `once.check()`, which may write.
      const report = await withOnce(
        flags,
        io,
        async (once) => await examine(await checksOf(once, hasProgram), flags.accept ?? [], io.signal),
        { isLong: true },
      )
      io.out(flags.json === true ? jsonLine(report) : reportText(report))
      if (!report.ok) throw new ToldError()
    })
}

async function examine(
  checks: readonly Check[],
  accepted: readonly string[],
  signal: AbortSignal,
): Promise<DoctorReport> {
  const findings: DoctorReport['findings'][number][] = []
  const unchecked: DoctorReport['unchecked'][number][] = []
  const passed: string[] = []
  /** For each check that others cannot build on: the failed one that is the cause. */
  const failed = new Map<string | undefined, string>()
  /** The checks whose errors have kept another one from running. */
  const blocking = new Set<string | undefined>()
  for (const one of checks) {
    signal.throwIfAborted()
    const { name: check } = one
    const cause = failed.get(one.needs)
    blocking.add(cause)
    const answer =
      cause === undefined
        ? await one.run().catch((error: unknown) => [failureOf(check, error)])
        : { unchecked: `The check "${cause}" must pass first.` }
    if ('unchecked' in answer) unchecked.push({ check, cause: answer.unchecked })
    else if (answer.length === 0) passed.push(check)
    else findings.push(...answer.map((found) => ({ check, ...found })))
    if ('unchecked' in answer || answer.some(isError)) failed.set(check, cause ?? check)
  }
  const judged = findings.map((one) => {
    if (!isError(one) || !accepted.includes(one.code)) return one
    const hidesOthers = one.code === 'check-failed' || blocking.has(one.check)
    return hidesOthers
      ? { ...one, consequence: `${one.consequence} ${NOT_ACCEPTED}` }
      : { ...one, level: 'warning' as const }
  })
  const errorsFirst = [...judged.filter(isError), ...judged.filter((one) => !isError(one))]
  return { ok: !judged.some(isError), findings: errorsFirst, passed, unchecked }
}

const isError = ({ level }: Finding): boolean => level === 'error'

function reportText({ findings, passed, unchecked }: DoctorReport): string {
  const errors = findings.filter(isError).length
  const byCause = [...new Set(unchecked.map(({ cause }) => cause))].map((cause) => {
    const names = unchecked.filter((one) => one.cause === cause).map(({ check }) => check)
    return `Not checked: ${names.join(', ')}. ${flattened(cause)}`
  })
  return paragraphs([
    ...findings.map(
      ({ level, code, fact, consequence, cure }) =>
        `${level} ${code}: ${flattened(fact)}\n  Consequence: ${consequence}\n  Cure: ${flattened(cure)}`,
    ),
    [...(passed.length > 0 ? [`Passed: ${passed.join(', ')}.`] : []), ...byCause].join('\n'),
    `Errors: ${errors}. Warnings: ${findings.length - errors}.`,
  ])
}
