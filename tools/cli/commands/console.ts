/**
 * `effectively-once console`: serves the console to the person at this machine, until the process gets a signal.
 *
 * @module
 */

import { once as eventOf } from 'node:events'
import { userInfo } from 'node:os'
import type { Command } from 'commander'
import { findConfig } from '../config.ts'
import { type CliIo, UsageError } from '../io.ts'
import { type OnceFlags, onceOptions, withOnce } from '../load-once.ts'
import { wholeNumber } from '../whole-number.ts'

interface ConsoleFlags extends OnceFlags {
  readonly port?: number
  readonly actor?: string
  readonly readOnly?: boolean
}

const PORT_MAX = 65_535
/** For the reads of the page, and for a bulk act or a statement at the same time. */
const CONNECTIONS = 5

export function consoleCommand(program: Command, io: CliIo): void {
  onceOptions(program.command('console').description('serve the console for your browser, on 127.0.0.1'))
    .option('--port <number>', 'port to listen on (default: a free one)', wholeNumber)
    .option('--actor <who>', 'your name in the audit log (default: the user of the operating system)')
    .option('--read-only', 'allow no acts, and show no payloads')
    .action((flags: ConsoleFlags) => run(flags, io))
}

async function run(flags: ConsoleFlags, io: CliIo): Promise<void> {
  const { port = 0, actor: name = systemUser() } = flags
  const person = { name, role: flags.readOnly === true ? 'viewer' : 'operator' } as const
  const [{ serveConsole }, { isPerson }] = await Promise.all([
    import('../console-server.ts'),
    import('../../console/access.ts'),
  ])
  if (port > PORT_MAX) throw new UsageError(`--port takes a number up to ${PORT_MAX}`)
  if (!isPerson(person)) throw new UsageError('--actor needs your name for the audit log: 1 to 1,000 characters')
  await withOnce(
    flags,
    io,
    async (once) => {
      await once.check()
      const connection = { ...flags, config: findConfig(flags.config, io) }
      const served = await serveConsole(once, { person, port, connection }).catch((error: NodeJS.ErrnoException) => {
        throw error.syscall === 'listen' ? new UsageError(`Cannot listen on port ${port} (${error.code})`) : error
      })
      io.out(flags.json === true ? JSON.stringify({ url: served.url }) : served.url)
      io.err('Open this address, and keep it secret: it is the only sign-in. Stop with Ctrl+C.')
      if (!io.signal.aborted) await eventOf(io.signal, 'abort')
      await served.close()
    },
    { isLong: true, connections: CONNECTIONS },
  )
}

/** A container may run under an id that has no name. */
function systemUser(): string {
  try {
    return userInfo().username
  } catch {
    return ''
  }
}
