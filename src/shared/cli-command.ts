/**
 * CLI command: the package's command line, as warnings name it in their next step.
 *
 * @module
 */

export const CLI = 'npx --no effectively-once'
export const ACT_FLAGS = '--actor YOU --reason WHY'
export const LIST: string = `\`${CLI} list\``

/** The command for an operator's act. */
export function commandOf(act: string): string {
  return `\`${CLI} ${act} ${ACT_FLAGS}\``
}
