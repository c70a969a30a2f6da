/**
 * Command: the package's command line, as warnings name it in their next step.
 *
 * @module
 */

const COMMAND = 'npx --no effectively-once'
export const LIST: string = `\`${COMMAND} list\``

/** The command for an operator's act. */
export function commandOf(act: string): string {
  return `\`${COMMAND} ${act} --actor YOU --reason WHY\``
}
