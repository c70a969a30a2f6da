/**
 * `effectively-once resolve`: records the real result of a call or operation whose result is unknown.
 *
 * @module
 */

import type { Command } from 'commander'
import { evidenceLines } from '../../../src/admin/evidence/resolve-after-checks.ts'
import type { ResolveReference } from '../../../src/admin/reference.ts'
import { openCalls, REFUSED } from '../../../src/admin/repair/notices.ts'
import { found, notApplied, type Reconciled } from '../../../src/domain/effect/options.ts'
import { losesDigits } from '../../../src/shared/exact-json.ts'
import { type ActFlags, actOnOne, actOptions, IF_VERSION } from '../act.ts'
import { type CliIo, ToldError, UsageError } from '../io.ts'
import { withOnce } from '../load-once.ts'
import { withProgress } from '../rate-flags.ts'
import { flattened, jsonLine, paragraphs, tableText } from '../table.ts'
import { wholeNumber } from '../whole-number.ts'

interface ResolveFlags extends ActFlags {
  readonly effect?: string
  readonly providerKey?: string
  readonly wholeOperation?: boolean
  readonly final?: boolean
  readonly found?: string
  readonly notApplied?: boolean
  readonly againstEvidence?: boolean
  readonly dryRun?: boolean
  readonly kind?: string
  readonly confirm?: number
}

const NOTES = `
An id without --effect ends the whole operation, and its remaining steps never run. If stored evidence
contradicts you, nothing is changed. With --kind all calls get the same result, so write \`null\` for the
provider's id.`

export function resolve(program: Command, io: CliIo): void {
  actOptions(program.command('resolve [id]').description('record the result that you found at the provider'))
    .option('--effect <name>', 'the call of this operation whose result you found')
    .option('--provider-key <key>', 'the call that was made with this key, instead of an operation id')
    .option('--found <json>', 'the call took effect; its result, with every field that the handler reads')
    .option('--not-applied', 'the call did not take effect, and never will')
    .option('--whole-operation', 'end the whole operation with this result; its remaining steps never run')
    .option('--final', 'for a whole operation: give up the undo')
    .option('--against-evidence', 'store it despite objections, and without a check by reconcile; audited')
    .option('--dry-run', 'show the evidence and the objections, change nothing')
    .option(
      '--kind <kind>',
      'instead of an id, with --effect: a dry run for all calls in doubt whose facts declare no money',
    )
    .option('--confirm <count>', 'with --kind: resolve them, if they are as many as in the dry run', wholeNumber)
    .option(...IF_VERSION)
    .addHelpText('after', NOTES)
    .action(async (id: string | undefined, flags: ResolveFlags) => {
      if ((flags.kind ?? flags.confirm) !== undefined) return await resolveAll(id, flags, io)
      const reference = referenceOf(id, flags)
      const proof = proofOf(flags)
      if (flags.dryRun === true) return await dryRun(reference, proof, flags, io)
      const checks = { checkEvidence: true, againstEvidence: flags.againstEvidence }
      await actOnOne('resolved', flags, io, (admin, act) => admin.resolve(reference, proof, { ...act, ...checks }))
    })
}

async function resolveAll(id: string | undefined, flags: ResolveFlags, io: CliIo): Promise<void> {
  const { kind, effect, actor, reason, providerKey, wholeOperation, final, againstEvidence, ifVersion } = flags
  const forOne = id ?? providerKey ?? wholeOperation ?? final ?? againstEvidence ?? ifVersion
  if (kind === undefined || effect === undefined || forOne !== undefined)
    throw new UsageError('For many calls, resolve takes only --kind, --effect, --found or --not-applied, and --confirm')
  const [proof, confirm] = [proofOf(flags), flags.dryRun === true ? undefined : flags.confirm]
  const report = await withOnce(flags, io, ({ admin }) =>
    withProgress({}, io, ({ onProgress, signal }) =>
      admin.resolveAll({ kind, effect }, proof, { actor, reason, confirm, onProgress, signal }),
    ),
  )
  const { answer, total, done, sample, refused, leftOut, stopped } = report
  const rows = answer === 'resolved' ? [] : sample.map((call) => [call.id, call.scope, call.key])
  const next = flags.found === undefined ? 'have each of them made now' : 'count them as made'
  const lines = [
    answer === 'resolved' ? `Resolved: ${done} of ${total}.` : `Nothing was changed. Calls that match: ${total}.`,
    ...Object.entries(refused).map(([why, count]) => `Not resolved: ${count} ${why}. Repeat the dry run.`),
    ...Object.values(leftOut).map(({ count, message }) => `Left out: ${count}. ${flattened(message)}`),
    ...(rows.length === 0 || stopped ? [] : [`To ${next}, use --confirm ${total}.`]),
  ]
  const table = tableText({ title: `The first ${rows.length}`, columns: ['ID', 'SCOPE', 'KEY'], rows })
  io.out(flags.json === true ? jsonLine(report) : paragraphs([table, lines.join('\n')]))
  if (stopped || (confirm !== undefined && (answer === 'changed' || done < total))) throw new ToldError()
}

async function dryRun(
  reference: ResolveReference,
  proof: Reconciled<unknown>,
  flags: ResolveFlags,
  io: CliIo,
): Promise<void> {
  const evidence = await withOnce(flags, io, ({ admin }) => admin.evidence(reference, proof))
  if (evidence === undefined) throw new Error(`notFound: ${REFUSED.notFound}`)
  const { id, version, calls } = evidence
  if ((flags.ifVersion ?? version) !== version) throw new Error(`changed: ${REFUSED.changed}`)
  if ((flags.effect ?? flags.providerKey ?? flags.wholeOperation) === undefined) {
    const open = calls.map(({ effect }) => effect)
    if (open.length > 0) throw new Error(`openCall: ${openCalls(id, open)}`)
  }
  const isRefused = evidence.objections.length > 0
  const lines = [
    `Nothing was changed. The evidence ${isRefused ? 'speaks' : 'does not speak'} against this proof.`,
    ...evidenceLines(evidence),
  ]
  io.out(flags.json === true ? jsonLine(evidence) : lines.map(flattened).join('\n'))
  if (isRefused) throw new ToldError()
}

export function referenceOf(id: string | undefined, flags: ResolveFlags): ResolveReference {
  const { effect, providerKey, wholeOperation, final } = flags
  if ((wholeOperation ?? final) === true && (effect ?? providerKey) !== undefined) {
    throw new UsageError('--whole-operation and --final cannot be combined with --effect or --provider-key')
  }
  if (providerKey !== undefined && id === undefined && effect === undefined) return { providerKey }
  if (providerKey === undefined && id !== undefined) return { id, effect, wholeOperation, final }
  throw new UsageError('resolve takes either an operation id (with --effect NAME) or --provider-key KEY')
}

function proofOf(flags: ResolveFlags): Reconciled<unknown> {
  if ((flags.found === undefined) === (flags.notApplied !== true)) {
    throw new UsageError('resolve needs either --found <json> or --not-applied')
  }
  if (flags.found === undefined) return notApplied()
  let result: unknown
  try {
    result = JSON.parse(flags.found)
  } catch {
    throw new UsageError('--found takes JSON, for example \'{"id":"ch_1"}\' or null')
  }
  if (losesDigits(flags.found)) throw new UsageError('--found has a number that would lose digits; put it in quotes')
  return found(result)
}
