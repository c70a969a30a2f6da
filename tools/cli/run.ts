/**
 * Run: one command line from its words to its exit code.
 *
 * @module
 */

import { Command, CommanderError } from 'commander'
import { isOnceError } from '../../src/shared/errors.ts'
import { messageOf } from '../text/error-message.ts'
import { printable } from '../text/printable.ts'
import * as commands from './commands.ts'
import { type CliIo, DifferencesFound, EXIT, NothingMatched, ToldError, UsageError } from './io.ts'
import { refuseMisreadWords } from './windows-input.ts'

const EXIT_CODES = `
Exit codes: 0 success, 1 failure, 2 wrong arguments or configuration, 3 differences (compare), 4 nothing matched (erase), 130 or 143 stopped by SIGINT or SIGTERM.`

/** All commands with their help, from which docs/reference/cli.md is generated too. */
export function programOf(version: string, io: CliIo): Command {
  const program = new Command('effectively-once')
    .description('Creates the tables, publishes messages, and shows and repairs what is stuck.')
    .version(version)
    .addHelpText('after', EXIT_CODES)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => io.out(text.trimEnd()),
      writeErr: (text) => io.err(withoutPasswords(text.trimEnd())),
    })
  for (const register of Object.values(commands)) register(program, io)
  // Sub-commands do not inherit it from a parent that got it later.
  inherit(program)
  return program
}

/** Runs the arguments of the command line and returns the exit code. Never throws. */
export async function run(words: readonly string[], version: string, io: CliIo): Promise<number> {
  const program = programOf(version, io)
  try {
    refuseMisreadWords(words)
    await program.parseAsync(words, { from: 'user' })
    return EXIT.done
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.done : EXIT.usage
    if (error instanceof DifferencesFound) return EXIT.differences
    if (error instanceof NothingMatched) return EXIT.noMatch
    if (error instanceof ToldError) return EXIT.failed
    printError(error, words.includes('--json'), io)
    return error instanceof UsageError || error instanceof TypeError ? EXIT.usage : EXIT.failed
  }
}

function inherit(parent: Command): void {
  for (const command of parent.commands) {
    command.exitOverride().configureOutput(parent.configureOutput())
    inherit(command)
  }
}

/** An error may quote an argument, such as an address after a misspelt flag. The path of `--config` has one slash less. */
function withoutPasswords(text: string): string {
  return text.replace(/((?:mongodb(?:\+srv)?|postgres(?:ql)?):\/+[^\s:/]*):(?!PASSWORD@)\S*@/gi, '$1:***@')
}

function printError(error: unknown, json: boolean, io: CliIo): void {
  const message = withoutPasswords(messageOf(error))
  if (isOnceError(error)) {
    const { code, retryable, hint, docs } = error
    if (json) io.out(JSON.stringify({ error: { code, message, retryable, hint, docs } }))
    else io.err(`error: ${message}\n  See ${docs}`)
    return
  }
  if (json) io.out(JSON.stringify({ error: { message } }))
  // The message can hold the output of a drilled handler.
  else io.err(`error: ${printable(message)}`)
}
