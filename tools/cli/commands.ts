/**
 * The commands, in the order of the help text. A new one is one file in ./commands and one line here; the file exports
 * a function that adds the command to the program and runs it with a `CliIo`.
 *
 * @module
 */

export { account } from './commands/account.ts'
export { adopt } from './commands/adopt.ts'
export { audit } from './commands/audit.ts'
export { cancel } from './commands/cancel.ts'
export { catchUp } from './commands/catch-up.ts'
export { compare } from './commands/compare.ts'
export { consoleCommand } from './commands/console.ts'
export { demo } from './commands/demo.ts'
export { discard } from './commands/discard.ts'
export { doctor } from './commands/doctor.ts'
export { drill } from './commands/drill.ts'
export { erase } from './commands/erase.ts'
export { finish } from './commands/finish.ts'
export { horizon } from './commands/horizon.ts'
export { jobs } from './commands/jobs.ts'
export { killTest } from './commands/kill-test.ts'
export { list } from './commands/list.ts'
export { migrate } from './commands/migrate.ts'
export { pause, resume } from './commands/pause.ts'
export { probe } from './commands/probe.ts'
export { published } from './commands/published.ts'
export { purge } from './commands/purge.ts'
export { redrive } from './commands/redrive.ts'
export { relay } from './commands/relay.ts'
export { resend } from './commands/resend.ts'
export { resetCopy } from './commands/reset-copy.ts'
export { resolve } from './commands/resolve.ts'
export { restored } from './commands/restored.ts'
export { retire } from './commands/retire.ts'
export { show } from './commands/show.ts'
export { signal } from './commands/signal.ts'
export { undo } from './commands/undo.ts'
