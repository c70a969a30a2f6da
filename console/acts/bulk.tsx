/**
 * Bulk: the dialog of an act on everything that a filter selects. Look, try one, then take the rest.
 *
 * @module
 */

import { useEffect, useRef, useState } from 'preact/hooks'
import type { Bulk, Failure, Reads, Runs } from '../../tools/console/protocol.ts'
import { failureOf, run } from '../data/ask.ts'
import { linkToStory } from '../data/place.ts'
import { refresh, useRead } from '../data/read.ts'
import { useIsOperator } from '../data/session.ts'
import { useShared } from '../data/shared.ts'
import { Dialog, dialog } from '../parts/dialog.tsx'
import { Check, Choice, Text } from '../parts/fields.tsx'
import { number, placedError, visible } from '../parts/format.ts'
import { Command, FailureNotice, Loading, Name, Notice, Sentences } from '../parts/layout.tsx'
import { State } from '../parts/states.tsx'
import { SubjectOf } from '../parts/subject.tsx'
import { Table } from '../parts/table.tsx'
import { Time } from '../parts/time.tsx'
import { NoResend, Part } from './act.tsx'
import { BULK_VERBS, bulkTitle, running, start } from './running.tsx'

type Props = Pick<Bulk, 'act' | 'filter'>
type Report = Runs['bulk']['answer']

const RATES = [10, 100, 1_000].map((rate) => [String(rate), `${number(rate)} per second`] as const)
const SAMPLE_ROWS = 3

export function BulkButton(props: Props) {
  const isBusy = useShared(running)?.state === 'running'
  if (!useIsOperator()) return null
  return (
    <button type="button" disabled={isBusy} onClick={() => dialog.set(<BulkDialog {...props} />)}>
      {BULK_VERBS[props.act]} all…
    </button>
  )
}

function BulkDialog({ act, filter }: Props) {
  const [reason, setReason] = useState('')
  const [resend, setResend] = useState<boolean>()
  const [override, setOverride] = useState(false)
  const [rate, setRate] = useState('100')
  const [state, setState] = useState<{ dry?: Report; tried?: Report; failure?: Failure; isBusy?: boolean }>({})
  const [left] = useState(() => new AbortController())
  const tryButton = useRef<HTMLButtonElement>(null)
  const { dry, tried, failure, isBusy = false } = state
  const send = (more: Partial<Bulk>) =>
    run('bulk', { act, filter, reason, resend, override, ...more }, () => {}, left.signal)

  async function look(isTry: boolean): Promise<void> {
    setState({ ...(dry && { dry }), isBusy: true })
    try {
      const one = isTry && { tried: await send({ limit: 1, marks: dry?.counted.marks }) }
      if (isTry) refresh()
      setState({ ...one, dry: await send({ dryRun: true }) })
    } catch (error) {
      setState({ ...(dry && { dry }), failure: failureOf(error) })
    }
  }
  useEffect(() => void look(false), [resend, override])
  useEffect(() => () => left.abort(), [])

  const isReady = dry !== undefined && dry.total > 0 && !isBusy
  const tryOne = () => void (isReady && tryButton.current?.form?.reportValidity() === true && look(true))
  function submit(): void {
    if (!isReady) return
    dialog.set(null)
    void start({ ...dry.counted, reason, resend, perSecond: Number(rate) })
  }
  const buttons = (
    <>
      <button type="button" ref={tryButton} disabled={!isReady} onClick={tryOne}>
        Try one
      </button>
      <button type="submit" class={act === 'redrive' ? 'main' : 'danger'} disabled={!isReady}>
        {BULK_VERBS[act]} {dry === undefined ? 'all' : number(dry.total)}
      </button>
    </>
  )
  return (
    <Dialog title={bulkTitle({ act, filter })} onSubmit={submit} buttons={buttons}>
      <FailureNotice failure={failure} />
      <div role="status">
        {tried && (
          <Notice tone={tried.done > 0 ? 'good' : 'warn'}>
            <Sentences lines={tried.message.split('\n')} />
          </Notice>
        )}
        {act === 'redrive' && tried?.done === 1 && <Tried {...tried} />}
      </div>
      {dry === undefined ? failure === undefined && <Loading /> : <DryRun {...dry} />}
      <div class="fields">
        <Text
          label="Reason"
          hint={`For the audit log.${act === 'redrive' ? ' One reason redrives a row only once.' : ''}`}
          required
          value={reason}
          onChange={setReason}
        />
        <Choice label="Rate" options={RATES} value={rate} onChange={setRate} />
      </div>
      {act === 'cancel' && <NoResend resend={resend} onChange={setResend} />}
      {dry?.paid && (
        <Check
          label="Also charge the paid references. The audit log records the override."
          checked={override}
          onChange={setOverride}
        />
      )}
      {dry && <Command text={dry.command} />}
    </Dialog>
  )
}

/** A redrive only hands the work back. Its story shows whether it then succeeds. */
function Tried({ sample, refused, counted }: Report) {
  // The act passes over the rows that it refuses, in the order of the sample.
  const item = sample[Object.values(refused).reduce((sum, count) => sum + count, 0)]
  if (item === undefined) return null
  const { id, messageId = id, cause } = item
  if (counted.filter.of !== 'operations') return <Fate reference={{ messageId }} />
  return cause === 'refused' ? <NewRun id={id} /> : <Fate reference={{ id }} />
}

/** A refused job stays rejected. The audit log names the run that takes its place. */
function NewRun({ id }: { readonly id: string }) {
  const run = useRead('audit', { act: 'rerun', subject: id }, Infinity).answer?.entries[0]?.run
  return run === undefined ? null : <Fate reference={{ id: run }} />
}

function Fate({ reference }: { readonly reference: Reads['story']['given'] }) {
  const story = useRead('story', reference).answer
  if (story === undefined) return null
  const state = (story.operation ?? story.message)?.state
  return (
    <Notice>
      <p>
        <a href={linkToStory(reference)} target="_blank" rel="noreferrer">
          The one that was tried
        </a>{' '}
        {state && <State state={state} />}
      </p>
      <Sentences lines={[...story.entries.slice(-1), ...story.next].map(({ text }) => text)} />
    </Notice>
  )
}

function DryRun({ message, sample, counted, named }: Report) {
  return (
    <>
      <Part title="Dry run" lines={message.split('\n')} />
      {sample.length > 0 && (
        <Table
          label="The first that match"
          rows={sample.slice(0, SAMPLE_ROWS)}
          keyOf={({ id }) => id}
          columns={[
            [
              'First',
              ({ id, messageId }) => (
                <>
                  {named && <SubjectOf named={named} id={id} />}
                  <Name text={messageId ?? id} />
                </>
              ),
            ],
            ['Since', ({ sinceMs }) => <Time atMs={sinceMs} as="age" />, 'tight'],
            counted.act === 'account'
              ? ['Order', ({ name }) => visible(name || '–'), 'wide']
              : ['Last error', (item) => visible(placedError(item) || '–'), 'wide'],
          ]}
        />
      )}
    </>
  )
}
