/**
 * `effectively-once show`: prints one operation with its steps, calls, history and audit entries.
 *
 * @module
 */

import type { Command } from 'commander'
import type { ShowReference } from '../../../src/domain/admin/inspection/show.ts'
import { type CliIo, UsageError } from '../io.ts'
import { operationText } from '../list/operation.ts'
import { withSameTarget } from '../list/same-target.ts'
import { SCOPE_EXAMPLE, scopeOf } from '../scope-flag.ts'
import { jsonLine } from '../table.ts'
import { type OnceFlags, onceOptions, withOnce } from '../with-once.ts'

interface ShowFlags extends OnceFlags {
  readonly scope?: string
  readonly key?: string
  readonly providerKey?: string
  readonly data?: boolean
}

export function show(program: Command, io: CliIo): void {
  onceOptions(program.command('show [id]').description('show the steps, calls, history and audit of one operation'))
    .option('--scope <scope>', `with --key, instead of the id: one name, or a list such as ${SCOPE_EXAMPLE}`)
    .option('--key <key>', 'the idempotency key, or the key of the job')
    .option('--provider-key <key>', 'instead of the id: a key that a provider got')
    .option('--data', 'also print the payload or outcome and the data of steps, which may contain personal data')
    .action(async (id: string | undefined, flags: ShowFlags) => {
      const reference = referenceOf(id, flags)
      const shown = await withOnce(flags, io, ({ admin }) => admin.show(reference, { data: flags.data }))
      if (shown === undefined) {
        throw new Error(
          'No such operation: it never committed, it has expired, or it has another scope. For messages, use list',
        )
      }
      withSameTarget(io, flags).out(flags.json === true ? jsonLine(shown) : operationText(shown))
    })
}

function referenceOf(id: string | undefined, { scope, key, providerKey }: ShowFlags): ShowReference {
  if ([id, scope ?? key, providerKey].filter((given) => given !== undefined).length === 1) {
    if (id !== undefined) return { id }
    if (providerKey !== undefined) return { providerKey }
    if (scope !== undefined && key !== undefined) return { scope: scopeOf(scope), key }
  }
  throw new UsageError('show needs exactly one of: an id, --scope with --key, or --provider-key')
}
