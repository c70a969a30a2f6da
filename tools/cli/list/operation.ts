/**
 * The output of `show`.
 *
 * @module
 */

import type { ShownOperation, ShownStep } from '../../../src/admin/inspection/show.ts'
import { needsCaller, reasonText } from '../../../src/admin/operation-advice.ts'
import { parentOf, type TimelineParent } from '../../../src/admin/timeline/parents.ts'
import type { Timeline } from '../../../src/admin/timeline/timeline.ts'
import { age, command, flattened, paragraphs, stepText, tableText } from '../table.ts'
import { NO_KIND, withCancelNote } from './groups.ts'
import { escaped } from './message-data.ts'
import { moneyText } from './search-results.ts'
import { timelineText } from './timeline.ts'

export function operationText(operation: ShownOperation, timeline: Timeline): string {
  const { id, steps, children } = operation
  // The database role may not read the timeline.
  const { parents = children === undefined ? [] : [parentOf(id, children)] } = timeline
  return paragraphs([
    moneyText(timeline.money),
    factsText(operation),
    ...parents.map((parent) => childrenText(parent, id)),
    errorText(operation),
    tableText({
      title: 'Steps',
      columns: ['TYPE', 'NAME', 'STATE', 'CALLS', 'LAST CALL', 'PROVIDER KEY'],
      rows: steps.map(({ type, name, state, attempts, lastAttemptAgeMs, providerKey }) => [
        type,
        name,
        state === 'intended' ? 'no result yet' : state === 'refused' && type !== 'effect' ? 'failed' : state,
        attempts,
        lastAttemptAgeMs === undefined ? undefined : `${age(lastAttemptAgeMs)} ago`,
        providerKey,
      ]),
    }),
    steps.flatMap(({ evidence }) => evidence?.known.map(flattened) ?? []).join('\n'),
    steps.flatMap(dataLines).join('\n'),
    timelineText(timeline),
  ])
}

function factsText({
  id,
  scope,
  key,
  state,
  version,
  resource,
  payload,
  outcome,
  output,
  refused,
  unfinished: job,
}: ShownOperation): string {
  const facts = {
    Operation: id,
    Scope: scope,
    Key: key ?? '(hashed or encrypted)',
    State: withCancelNote(
      state === 'processing' && job !== null && needsCaller({ ...job, state }) ? 'needs-caller' : state,
      job?.cancelled,
    ),
    Version: version ?? null,
    Resource: resource ?? null,
    Kind: job && (job.kind === null ? NO_KIND : `${job.kind} (version ${job.version})`),
    Age: job && age(job.ageMs),
    Failures: job && String(job.failures),
    Reason: reasonText((job ?? refused)?.reason ?? null),
    Payload: payload ?? null,
    Output: output === undefined ? null : (output.latest ?? `last at ${new Date(output.atMs).toISOString()}`),
    Outcome: outcome ?? null,
  }
  return Object.entries(facts)
    .flatMap(([name, value]) => (value === null ? [] : `${name.padEnd(9)}  ${flattened(value)}`))
    .join('\n')
}

function dataLines({ name, request = 'null', result = 'null' }: ShownStep): string[] {
  return Object.entries({ Request: request, Result: result })
    .filter(([, json]) => json !== 'null')
    .map(([part, json]) => flattened(`${part} of ${name}: ${json}`))
}

/** Each line begins with our own text, so that a message cannot imitate the output. */
function errorText({ history }: ShownOperation): string {
  const last = history.findLast(({ place, errorDetails }) => place ?? errorDetails)
  if (last === undefined) return ''
  const lines = last.errorDetails?.split('\n') ?? [
    `${last.detail} at ${last.place}`,
    '--data prints its message and stack, if errorDetails: true of createOnce has stored them.',
  ]
  return lines.map((line) => `Error      ${escaped(line)}`).join('\n')
}

function childrenText(parent: TimelineParent, shownId: string): string {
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
