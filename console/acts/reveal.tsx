/**
 * Reveal: stored data stays hidden until an operator asks for it with a reason. It leaves the page with the dialog.
 *
 * @module
 */

import { useState } from 'preact/hooks'
import type { ShownOperation } from '../../src/admin/inspection/show.ts'
import type { ShownMessage } from '../../src/admin/reading/message.ts'
import type { Failure, Revealed } from '../../tools/console/protocol.ts'
import { ask, failureOf } from '../data/ask.ts'
import { useRead } from '../data/read.ts'
import { useIsOperator } from '../data/session.ts'
import { Dialog, dialog } from '../parts/dialog.tsx'
import { Text } from '../parts/fields.tsx'
import { visible } from '../parts/format.ts'
import { Icon } from '../parts/icon.tsx'
import { Command, Facts, FailureNotice, Name, Notice, Sentences } from '../parts/layout.tsx'
import { SubjectOf } from '../parts/subject.tsx'

interface Props {
  readonly of: 'operation' | 'message'
  readonly id: string
  readonly isEntry?: true | undefined
  readonly topic?: string | null | undefined
}

/** A longer text would stall the page. */
const CHARS_MAX = 100_000
const NO_DETAILS = 'Its message and stack were not stored. For later errors, set errorDetails: true in createOnce.'

export function RevealButton({ label, ...props }: Props & { readonly label?: string }) {
  if (!useIsOperator()) return null
  return (
    <button type="button" onClick={() => dialog.set(<RevealDialog key={props.id} {...props} />)}>
      <Icon name="lock" />
      {label ?? (props.of === 'message' ? 'Read body…' : 'Read data…')}
    </button>
  )
}

function RevealDialog({ of, id, isEntry, topic }: Props) {
  const [reason, setReason] = useState('')
  const [failure, setFailure] = useState<Failure>()
  const [read, setRead] = useState<Revealed<ShownOperation | null | readonly ShownMessage[]> | 'waiting'>()
  const title = of === 'message' ? 'Read the body' : 'Read the data'
  const subject = (
    <div>
      {of === 'operation' ? <Operation id={id} /> : topic && <p>{visible(topic)}</p>}
      <Name text={isEntry ? `entry ${id}` : id} />
    </div>
  )
  if (typeof read === 'object') {
    const { data, notice } = read
    const blocks =
      data !== null && 'steps' in data ? [<OperationData {...data} />] : data?.map((one) => <Copy {...one} />)
    return (
      <Dialog title={title}>
        {subject}
        <Notice tone={notice === undefined ? 'plain' : 'warn'}>
          <Sentences lines={[blocks?.length ? (notice ?? 'The audit log has recorded this.') : 'Nothing is stored.']} />
        </Notice>
        {blocks}
      </Dialog>
    )
  }
  function submit(): void {
    if (read === 'waiting') return
    setRead('waiting')
    ask(`${of}Data`, { id, isEntry, reason }).then(setRead, (error: unknown) => {
      setRead(undefined)
      setFailure(failureOf(error))
    })
  }
  const confirm = (
    <button type="submit" class="main" disabled={read === 'waiting'}>
      Read
    </button>
  )
  const word = /^\w[\w.:-]*$/.test(id) ? id : 'ID'
  return (
    <Dialog title={title} onSubmit={submit} buttons={confirm}>
      {subject}
      <p>It may contain personal data. The audit log records that you have read it, and why.</p>
      <FailureNotice failure={failure} />
      <Text label="Reason" required value={reason} onChange={setReason} />
      <Command text={`npx --no effectively-once show ${word} --data --actor YOU --reason WHY`} />
    </Dialog>
  )
}

function Operation({ id }: { readonly id: string }) {
  const named = useRead('subject', { id }, Infinity).answer
  return named === undefined ? null : <SubjectOf named={named} id={id} />
}

function OperationData({ payload, outcome, output, steps, history }: ShownOperation) {
  const failed = history.findLast(({ place, errorDetails }) => place ?? errorDetails)
  const texts = [
    ['Last error', failed && (failed.errorDetails ?? `${failed.detail} at ${failed.place}\n${NO_DETAILS}`)],
    ['Latest output', output?.latest],
    ['Payload', payload],
    ['Outcome', outcome],
    ...steps.flatMap(({ name, request, result }) => [
      [`Request of ${name}`, request],
      [`Result of ${name}`, result],
    ]),
  ].filter(([, text]) => text !== undefined && text !== 'null')
  if (texts.length === 0) return <p>This operation keeps no payload and no result.</p>
  return texts.map(([title = '', text = '']) => <Block title={title} text={text} />)
}

function Copy({
  of,
  state,
  consumer,
  topic,
  contentType,
  headers = {},
  body,
  encoding,
  unreadable,
  difference,
  lastError,
  errorDetails,
}: ShownMessage) {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`)
  const error = errorDetails ?? (/:\d+$/.test(lastError ?? '') && `${lastError}\n${NO_DETAILS}`)
  const place =
    state === 'published' ? 'In the history' : `${state === 'waiting' ? 'Waiting' : 'Quarantined'} in the ${of}`
  return (
    <section class="copy">
      <h3>{place}</h3>
      <Facts
        facts={{
          Topic: <Name text={topic} />,
          Consumer: consumer && <Name text={consumer} />,
          Type: contentType && <Name text={contentType} />,
        }}
      />
      {difference && (
        <Notice tone="warn">
          <strong>The same id came before with other content</strong>
          <Sentences lines={[`${difference.text}.`]} />
        </Notice>
      )}
      {unreadable && (
        <Notice tone="warn">
          <Sentences lines={[unreadable]} />
        </Notice>
      )}
      {error && <Block title="Last error" text={error} />}
      {body !== undefined && <Block title={encoding === 'base64' ? 'Body, as base64' : 'Body'} text={body} />}
      {lines.length > 0 && <Block title="Headers" text={lines.join('\n')} />}
    </section>
  )
}

/** The text is shown as it is stored: parsing it to indent it would round large numbers. */
function Block({ title, text }: { readonly title: string; readonly text: string }) {
  return (
    <div class="part">
      <h3>{visible(title)}</h3>
      <pre>{visible(text.slice(0, CHARS_MAX))}</pre>
      {text.length > CHARS_MAX && <p class="muted">This is its start. The command prints all of it with --json.</p>}
    </div>
  )
}
