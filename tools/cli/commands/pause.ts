/**
 * `effectively-once pause` and `resume`: stop and continue a kind, a listener or a consumer in all processes.
 *
 * @module
 */

import type { Command } from 'commander'
import type { PauseReference } from '../../../src/admin/pause/pause.ts'
import type { Pause } from '../../../src/domain/standstill/pauses.ts'
import { type ActFlags, actOnOne, actOptions } from '../act.ts'
import type { CliIo } from '../io.ts'
import { spanMs } from '../period-flags.ts'

type Flags = ActFlags & Readonly<Partial<Record<Pause['part'], string>>> & { readonly for?: number }

export function pause(program: Command, io: CliIo): void {
  withTarget(program.command('pause').description('pause a kind, a listener or a consumer in all processes'))
    .option('--for <time>', 'end the pause after a time such as 90s, 30m, 6h or 2d (default: at `resume`)', spanMs)
    .action((flags: Flags) =>
      actOnOne('paused', flags, io, (admin, act) => admin.pause(referenceOf(flags), { ...act, forMs: flags.for })),
    )
}

export function resume(program: Command, io: CliIo): void {
  withTarget(program.command('resume').description('end a pause')).action((flags: Flags) =>
    actOnOne('resumed', flags, io, (admin, act) => admin.resume(referenceOf(flags), act)),
  )
}

function withTarget(command: Command): Command {
  return actOptions(command)
    .option('--kind <name>', 'a kind of job')
    .option('--listener <name>', 'a listener')
    .option('--consumer <name>', "a broker's consumer")
}

/** `once.admin` refuses none and several. */
const referenceOf = ({ kind, listener, consumer }: Flags) => ({ kind, listener, consumer }) as PauseReference
