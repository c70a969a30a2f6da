/**
 * Next step: a task for an operator, with commands that can be pasted into a shell. They never hold text of users.
 *
 * @module
 */

import { ACT_FLAGS, CLI } from '../shared/cli-command.ts'

/** A task for the reader, and the commands that do it. */
export type NextStep = readonly [task: string, ...commands: string[]]

export const command = (words: string): string => `${CLI} ${words}`
export const actCommand = (words: string): string => command(`${words} ${ACT_FLAGS}`)

/** For a step that has only the words after the command's name. */
export const inFull = ([task, ...words]: NextStep): NextStep => [task, ...words.map(command)]
