/**
 * The children of a parent, for the terminal.
 *
 * @module
 */

import type { TimelineParent } from '../../../src/admin/timeline/parents.ts'
import { command, flattened, stepText } from '../table.ts'

export function childrenText(parent: TimelineParent, shownId: string): string {
  const { id, name = 'operation', summary, needPerson, unlisted, unread } = parent
  const count = needPerson.length + unlisted
  const whose = id === shownId ? '' : ` of ${flattened(name)} (${id})`
  const need = count === 0 ? '' : ` ${count} ${count === 1 ? 'needs' : 'need'} a person.`
  const steps = [
    ...needPerson.map((child) =>
      stepText([`The job ${flattened(child.kind)} is ${child.state}`, command(child.command)]),
    ),
    ...(unlisted > 0 ? [stepText([`Find ${unlisted} more among all stuck work`, command('list')])] : []),
    ...(unread > 0
      ? [stepText([`The children of ${unread} of them were not read, and may be stuck`, command('list')])]
      : []),
  ]
  return [`Children${whose}: ${summary}.${need}`, ...steps].join('\n')
}
