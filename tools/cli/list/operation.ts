/**
 * The output of `show`.
 *
 * @module
 */

import type { ShownOperation, ShownStep } from '../../../src/domain/admin/inspection/show.ts'
import { actCommand, age, flattened, type NextStep, paragraphs, stepText, tableText } from '../table.ts'
import { isKept, needsCaller, reasonText } from './entries.ts'
import { marked, NO_KIND } from './groups.ts'
import { CANCELLED_STEP, callerStep, expiredStep, redriveStep, resolveStep } from './next-steps.ts'

/** A placeholder, unless the name means the same in every shell. */
const nameInCommand = (name: string) => (/^[a-z][\w.:-]*$/i.test(name) ? name : 'NAME')

const instant = (ms: number | undefined) => (ms === undefined ? '-' : new Date(ms).toISOString())

export function operationText(operation: ShownOperation): string {
  const { id, steps, history, audit } = operation
  return paragraphs([
    factsText(operation),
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
    tableText({
      title: 'History',
      columns: ['AT', 'EVENT', 'DETAIL'],
      rows: history.map(({ atMs, event, detail }) => [instant(atMs), event, detail]),
    }),
    tableText({
      title: 'Audit',
      columns: ['AT', 'ACT', 'EFFECT', 'ACTOR', 'ROLE', 'REASON'],
      rows: (audit ?? []).map(({ atMs, act, subject, actor, role, reason }) => [
        instant(atMs),
        act,
        subject === id ? undefined : subject.slice(id.length + 1),
        actor,
        role,
        reason,
      ]),
    }),
    audit === null ? 'This store cannot show its audit log.' : '',
    [...(operation.unfinished?.cancelled ? [CANCELLED_STEP] : []), ...nextSteps(operation), ...undoStep(operation)]
      .map(stepText)
      .join('\n'),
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
  unfinished: job,
}: ShownOperation): string {
  const facts = {
    Operation: id,
    Scope: scope,
    Key: key ?? '(hashed or encrypted)',
    State: marked(
      state === 'processing' && job !== null && needsCaller({ ...job, state }) ? 'needs-caller' : state,
      job?.cancelled,
    ),
    Version: version ?? null,
    Resource: resource ?? null,
    Kind: job && (job.kind === null ? NO_KIND : `${job.kind} (version ${job.version})`),
    Age: job && age(job.ageMs),
    Failures: job && String(job.failures),
    Reason: job && reasonText(job.reason),
    Payload: payload ?? null,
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

function nextSteps({ id, state, steps, unfinished: job }: ShownOperation): NextStep[] {
  if (job === null) return []
  if (job.leaseLeftMs !== null) {
    return [[`A process is working on it. If that process has died, its lease ends in ${age(job.leaseLeftMs)}`]]
  }
  if (isKept({ ...job, state })) return [expiredStep(id)]
  const next = steps
    .filter((step) => step.state === 'unknown' || (step.state === 'intended' && job.dueInMs === null))
    .map(({ name }) => resolveStep(id, nameInCommand(name)))
  if (state === 'parked') next.push(redriveStep(id))
  if (needsCaller({ ...job, state })) next.push(callerStep([job], id))
  if (job.dueInMs === 0) next.push(['It is due, and waits for a worker with its kind and version'])
  else if (job.dueInMs !== null) next.push([`A worker can continue it in ${age(job.dueInMs)}`])
  return next
}

function undoStep({ id, audit, unfinished }: ShownOperation): NextStep[] {
  const last = audit?.findLast(({ act }) => act !== 'effect.confirm')
  if (last === undefined || (unfinished === null && last.act !== 'operation.resolve')) return []
  const words = {
    'effect.resolve': `resolve ${id} --effect ${nameInCommand(last.subject.slice(id.length + 1))}`,
    'operation.resolve': `resolve ${id}`,
    'operation.redrive': `redrive ${id}`,
    'operation.finish': `finish ${id}`,
  }[last.act]
  if (words === undefined) return []
  return [['If the last act was a mistake, and no later work depends on it', actCommand(`undo ${words}`)]]
}
