/**
 * Attention: the work that waits for a person, by cause and oldest first.
 *
 * @module
 */

import { useEffect, useRef, useState } from 'preact/hooks'
import type { Finding } from '../../src/domain/standstill/finding.ts'
import type { Attention, Reads, WithSubjects } from '../../tools/console/protocol.ts'
import { ActButton } from '../acts/act.tsx'
import { BulkButton } from '../acts/bulk.tsx'
import { filterOfGroup } from '../data/group.ts'
import { linkTo, linkToItems, linkToStory } from '../data/place.ts'
import { type Loaded, useRead } from '../data/read.ts'
import { counted, number, placedError, scopeParts, visible } from '../parts/format.ts'
import { Icon } from '../parts/icon.tsx'
import { Answered, Badge, Commands, Empty, Gaps, Loading, Name, Page, Sentences } from '../parts/layout.tsx'
import { problemTitleOf, WHY_LISTED } from '../parts/states.tsx'
import { SubjectOf } from '../parts/subject.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'
import { Held } from './held-jobs.tsx'
import { Pauses } from './pauses.tsx'

type Group = Attention['standstills'][number]

export interface Problem {
  readonly of: Group['of']
  readonly state: string
  readonly groups: Group[]
  readonly findings: Finding[]
  oldestMs: number
}

const CHECKING_POLL_MS = 500

/** These never continue without an act. The others continue when their cause is mended. */
const NEEDS_ACT = [
  'unknown',
  'parked',
  'refused',
  'unaccounted',
  'quarantined',
  'dead-letters',
  'ticks-missed',
  'other-cluster',
  'commits-lost',
]
const NEEDS_PROCESS = ['no-worker', 'no-relay', 'relay-stalled', 'no-consumer']
/** The page has no button for these, and their advice leads up to the command. */
const NEEDS_COMMAND = ['no-relay', 'other-cluster', 'blocking', 'left-open']
const NOUNS = { operations: 'operation', effects: 'call', outbox: 'event', inbox: 'message', transactions: 'session' }

export function problemsOf({ standstills, findings }: Attention): Problem[] {
  const problems = new Map<string, Problem>()
  for (const one of [...standstills, ...findings]) {
    const { state, oldestMs = 0 } = one
    // All pauses share one card.
    const { of } = state === 'paused' ? (findings.find(({ pause }) => pause) ?? one) : one
    const problem = problems.get(`${of} ${state}`) ?? { of, state, groups: [], findings: [], oldestMs }
    if ('first' in one) problem.groups.push(one)
    else problem.findings.push(one)
    problem.oldestMs = Math.max(problem.oldestMs, oldestMs)
    problems.set(`${of} ${state}`, problem)
  }
  return [...problems.values()].sort((one, other) => other.oldestMs - one.oldestMs)
}

/** While the server checks anew, as after each act, the former list stays, and with it the reader's place. */
export function useAttention(pollMs: number | undefined): Loaded<Attention> {
  const checked = useRef<Attention>(undefined)
  const [isChecking, setChecking] = useState(false)
  const { answer, failure } = useRead('attention', {}, isChecking ? CHECKING_POLL_MS : pollMs)
  useEffect(() => setChecking(answer?.checkedAtMs === null), [answer])
  if (answer?.checkedAtMs !== null) checked.current = answer
  return { answer: checked.current ?? answer, failure }
}

export function AttentionPage({ loaded }: { readonly loaded: Loaded<Attention> }) {
  const checkedAtMs = loaded.answer?.checkedAtMs ?? undefined
  const about = (
    <>
      Work that waits for a person, oldest first.{' '}
      {checkedAtMs && (
        <>
          Checked at <Time atMs={checkedAtMs} as="clock" />.
        </>
      )}
    </>
  )
  return (
    <Page title="Attention" about={about}>
      <Answered loaded={loaded}>{(attention) => <Problems attention={attention} />}</Answered>
    </Page>
  )
}

function Problems({ attention }: { readonly attention: Attention }) {
  const { checkedAtMs, advice, held, unchecked } = attention
  if (checkedAtMs === null) return <Loading />
  const problems = problemsOf(attention)
  return (
    <>
      <Gaps title="Not checked" lines={unchecked} />
      {problems.length === 0 && (
        <div class="card">
          {unchecked.length === 0 ? (
            <Empty icon="check" title="Nothing needs a person">
              No operation, call or message is stuck.
            </Empty>
          ) : (
            <Empty icon="info" title="Nothing was found in the checked places" />
          )}
        </div>
      )}
      {problems.map((problem) => {
        const { of, state, groups, findings, oldestMs } = problem
        const step = advice.find((one) => one.of === of && one.state === state)
        const count = [...groups, ...findings].reduce((sum, one) => sum + (one.count ?? 1), 0)
        const hidden = (groups[0]?.groups ?? 0) - groups.length
        // Each listed call has its own row, so a group only adds the act on all.
        const rows = groups.filter((group) => state !== 'unaccounted' || group.count > 1)
        const tone = NEEDS_ACT.includes(state) ? 'bad' : 'warn'
        const since = (ms: number | undefined) => <Time atMs={ms === undefined ? ms : checkedAtMs - ms} as="age" />
        return (
          <section key={`${of} ${state}`} class="card problem">
            <div class="card-head">
              <span class={`disc ${tone}`}>
                <Icon name={state === 'unknown' ? 'question' : tone === 'bad' ? 'alert' : 'clock'} />
              </span>
              <div>
                <h2>
                  {problemTitleOf(state, of)}{' '}
                  <Badge tone={tone}>
                    {number(count)}
                    {(hidden > 0 || groups.some(({ isCut }) => isCut)) && '+'}
                  </Badge>
                </h2>
                <div class="muted">
                  {step && <Sentences lines={[step.text]} />}
                  <Commands
                    texts={step?.commands ?? []}
                    isOpen={(findings.length > 0 && state !== 'paused') || NEEDS_COMMAND.includes(state)}
                  />
                </div>
              </div>
              {oldestMs > 0 && <span class="since">{since(oldestMs)}</span>}
            </div>
            {rows.length > 0 && <Groups groups={rows} since={since} named={attention} />}
            {state === 'unaccounted' && <Unaccounted count={count} />}
            {findings.length > 0 && <Findings findings={findings} since={since} />}
            {hidden > 0 && <p class="card-body muted">And {counted(hidden, 'more group')}.</p>}
          </section>
        )
      })}
      {held.length > 0 && <Held rows={held} atMs={checkedAtMs} />}
    </>
  )
}

type Since = (ms: number | undefined) => preact.JSX.Element

interface GroupsProps {
  readonly groups: readonly Group[]
  readonly since: Since
  readonly named: WithSubjects
}

function Groups({ groups, since, named }: GroupsProps) {
  const subjectOf = (id: string) => named.subjects.find((one) => one.id === id)
  return (
    <Table
      label={problemTitleOf(groups[0]?.state ?? '')}
      rows={groups}
      keyOf={({ name, consumer, version, cancelled, state, first }) =>
        JSON.stringify([name, consumer, version, cancelled, state === 'refused' && first.id])
      }
      columns={[
        [
          'What',
          ({ name, consumer, first, cancelled }) => (
            <>
              <Name text={name ?? scopeParts(first.scope).at(-1)} /> {cancelled && <Badge>aborted</Badge>}
              {consumer && <span class="muted">at {visible(consumer)}</span>}
            </>
          ),
        ],
        ['Count', ({ of, count, isCut }) => `${isCut ? 'at least ' : ''}${counted(count, NOUNS[of])}`, 'tight'],
        ['Since', ({ oldestMs }) => since(oldestMs), 'tight'],
        [
          'The oldest',
          ({ of, first: { id, scope, key, ...error } }) => (
            <>
              <SubjectOf named={named} id={id} hasKind />
              <span class="muted">
                {visible(
                  [
                    of === 'transactions' && id,
                    !subjectOf(id) && scopeParts(scope)[0],
                    !subjectOf(id)?.key && key,
                    placedError(error),
                  ]
                    .filter(Boolean)
                    .join(' · '),
                )}
              </span>
            </>
          ),
          'wide',
        ],
        ['Actions', (group) => <Links group={group} />, 'actions'],
      ]}
    />
  )
}

function Links({ group }: { readonly group: Group }) {
  const { of, state, count, name, first } = group
  if (state === 'unaccounted') return <BulkButton act="account" filter={{ of: 'operations', effect: name ?? '' }} />
  const filter = filterOfGroup(group)
  const isMessage = of === 'outbox' || of === 'inbox'
  return (
    <>
      {NEEDS_PROCESS.includes(state) && <a href={linkTo('system')}>Processes</a>}
      {state === 'job-fails' && name && <ActButton act={{ act: 'pause', part: 'kind', name }} />}
      {filter && (count > 1 || isMessage) && <a href={linkToItems(filter)}>List</a>}
      {of !== 'transactions' && (
        <a class="button" href={linkToStory(isMessage ? { messageId: first.id } : { id: first.id })}>
          {count > 1 ? 'Open oldest' : 'Open'}
        </a>
      )}
    </>
  )
}

function Findings({ findings, since }: { readonly findings: readonly Finding[]; readonly since: Since }) {
  if (findings[0]?.pause) return <Pauses rows={findings.flatMap(({ pause }) => pause ?? [])} />
  if (findings[0]?.ticks) return <MissedTicks findings={findings} />
  return (
    <Table
      label={problemTitleOf(findings[0]?.state ?? '', findings[0]?.of)}
      rows={findings}
      keyOf={({ name, process }) => `${name} ${process}`}
      columns={[
        ['What', ({ name }) => <Name text={name} />],
        ['Count', ({ count }) => (count === undefined ? '' : `${number(count)} in all`), 'tight'],
        ['Since', ({ oldestMs }) => since(oldestMs), 'tight'],
        ['Reported by', ({ process }) => <span class="muted">{process && `process ${visible(process)}`}</span>, 'wide'],
        ['Actions', (finding) => <FindingLinks {...finding} />, 'actions'],
      ]}
    />
  )
}

function MissedTicks({ findings }: { readonly findings: readonly Finding[] }) {
  return (
    <Table
      label={problemTitleOf('ticks-missed')}
      rows={findings}
      keyOf={({ name, scope }) => `${name} ${scope}`}
      columns={[
        ['Schedule', ({ name }) => <Name text={name} />],
        ['Scope', ({ scope = '' }) => <Name text={scope} />],
        ['Count', ({ count = 0, ticks }) => `${number(count)}${ticks?.isCut ? '+' : ''} in all`, 'tight'],
        [
          'First',
          ({ ticks }) => (
            <>
              from <Time atMs={ticks && Date.parse(ticks.first)} />
            </>
          ),
          'tight',
        ],
        [
          'Last',
          ({ ticks }) => (
            <>
              to <Time atMs={ticks && Date.parse(ticks.last)} />
            </>
          ),
          'tight',
        ],
        ['State', ({ ticks }) => (ticks?.isQueued ? 'queued' : 'needs a person'), 'tight'],
      ]}
    />
  )
}

function FindingLinks({ of, state }: Finding) {
  return (
    <>
      {state === 'work-hangs' && of === 'operations' && <a href={linkToItems({ of, waiting: true })}>Running jobs</a>}
      <a href={linkTo('system')}>Processes</a>
    </>
  )
}

function Unaccounted({ count }: { readonly count: number }) {
  return (
    <Answered loaded={useRead('unaccounted', {})}>
      {(calls) => (
        <>
          <Table
            label="Each unaccounted call"
            rows={calls}
            keyOf={({ id, effect, providerKey, cause }) => `${id} ${effect} ${providerKey} ${cause}`}
            columns={[
              [
                'What',
                ({ id, effect, providerKey }) => (
                  <>
                    <a href={linkToStory({ id })}>{visible(effect)}</a>
                    <p class="muted">
                      Provider key <Name text={providerKey} />
                    </p>
                  </>
                ),
              ],
              ['Result', ({ applied }) => (applied ? 'took effect' : 'may have'), 'tight'],
              ['Since', ({ ageMs }) => <Time atMs={Date.now() - ageMs} as="age" />, 'tight'],
              ['Order', (call) => <Order {...call} />, 'wide'],
              ['Actions', ({ providerKey }) => <ActButton act={{ act: 'account', providerKey }} />, 'actions'],
            ]}
          />
          {count > calls.length && <p class="card-body muted">Only the oldest {number(calls.length)} are shown.</p>}
        </>
      )}
    </Answered>
  )
}

function Order({ id, order, key, money, cause, otherCalls = [] }: Reads['unaccounted']['answer'][number]) {
  return (
    <>
      <p>{visible([order, !key && !money[0]?.reference && `operation ${id}`].filter(Boolean).join(', '))}</p>
      <p class="muted">{visible(money.map(({ summary }) => summary).join(' '))}</p>
      <p class="muted">
        {WHY_LISTED[cause ?? 'extra']}. {otherCalls.length > 0 && `Its other calls: ${visible(otherCalls.join(', '))}.`}
      </p>
    </>
  )
}
