/**
 * Act: the dialog of an act on one operation, call or message. It shows the dry run, takes a reason, and offers the undo.
 *
 * @module
 */

import { useEffect, useRef, useState } from 'preact/hooks'
import type { Act, Acted, Failure, Preview, WithSubjects } from '../../tools/console/protocol.ts'
import { ask, failureOf } from '../data/ask.ts'
import { refresh } from '../data/read.ts'
import { useIsOperator } from '../data/session.ts'
import { Dialog, dialog } from '../parts/dialog.tsx'
import { Check, Json, Text } from '../parts/fields.tsx'
import { visible } from '../parts/format.ts'
import { Command, Facts, FailureNotice, Loading, Name, Notice, Sentences } from '../parts/layout.tsx'
import { isDestructive, titleOf, verbOf } from './words.ts'

const TYPING_MS = 250

interface Props {
  readonly act: Act
  /** Called after the act, and with false after its undo. */
  readonly onDone?: ((isDone: boolean) => void) | undefined
}

export function ActButton({ act, onDone, isMain = false }: Props & { readonly isMain?: boolean }) {
  if (!useIsOperator()) return null
  return (
    <button type="button" class={isMain ? 'main' : undefined} onClick={() => open({ act, onDone })}>
      {verbOf(act)}…
    </button>
  )
}

/** For a row, whose call in doubt only its subject names. */
export function ResolveButton({ id, subjects }: { readonly id: string } & Pick<WithSubjects, 'subjects'>) {
  const effect = subjects.find((one) => one.id === id)?.openCall
  return effect === undefined ? null : <ActButton act={{ act: 'resolve', id, effect }} />
}

function open(props: Props): void {
  dialog.set(<ActDialog key={newTicket()} {...props} />)
}

/** `randomUUID` needs HTTPS. */
export function newTicket(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join('-')
}

function ActDialog({ act: offered, onDone }: Props) {
  const [act, setAct] = useState(offered)
  const [reason, setReason] = useState('')
  const [ticket, setTicket] = useState(newTicket)
  const [sent, setSent] = useState<{ acted?: Acted; failure?: Failure } | 'waiting'>({})
  const { preview, failure, isCurrent } = usePreview(act, ticket)
  const title = visible(titleOf(act))
  const subject = preview && <Subject names={preview.subject} />
  const acted = sent === 'waiting' ? undefined : sent.acted

  if (acted?.isDone === true) {
    const { undo } = acted
    const undoIt = undo && (
      <button type="button" onClick={() => open({ act: undo, onDone: () => onDone?.(false) })}>
        Undo…
      </button>
    )
    return (
      <Dialog title={title} buttons={undoIt}>
        {subject}
        <div role="status">
          <Notice tone="good">
            <strong>Done</strong>
            <Sentences lines={acted.message.split('\n')} />
          </Notice>
        </div>
      </Dialog>
    )
  }

  // After wrong input, the last dry run is of other input.
  const tried = failure === undefined ? preview : undefined
  const { objections = [], override } = tried ?? {}
  const isOverridden = override !== undefined && Reflect.get(act, override) === true
  const isAllowed = objections.length === 0 || isOverridden
  const isReady = isCurrent && failure === undefined && isAllowed && isComplete(act) && sent !== 'waiting'
  async function submit(): Promise<void> {
    if (!isReady) return
    setSent('waiting')
    try {
      const answer = await ask('act', { act, reason, ticket, version: preview?.version ?? null })
      setSent({ acted: answer })
      // After a refusal the person decides anew, on a fresh dry run. After a lost answer the ticket stays.
      if (answer.isDone) onDone?.(true)
      else setTicket(newTicket())
    } catch (error) {
      setSent({ failure: failureOf(error) })
    }
    refresh()
  }
  const confirm = (
    <button type="submit" class={isDestructive(act) || isOverridden ? 'danger' : 'main'} disabled={!isReady}>
      {verbOf(act)}
    </button>
  )
  return (
    <Dialog title={title} onSubmit={() => void submit()} buttons={confirm}>
      {subject}
      {acted && (
        <Notice tone="bad">
          <strong>Nothing was changed</strong>
          <Sentences lines={acted.message.split('\n')} />
        </Notice>
      )}
      <FailureNotice failure={sent === 'waiting' ? undefined : sent.failure} />
      {preview === undefined ? (
        failure === undefined && <Loading />
      ) : (
        <Part title="Evidence" lines={preview.evidence} />
      )}
      <Details act={act} onChange={setAct} />
      <FailureNotice failure={failure} />
      {objections.length > 0 && (
        <Notice tone="bad">
          <Sentences lines={objections} />
          {override && (
            <Check
              label={
                override === 'isKindRight'
                  ? 'The name is right, and its worker will start later.'
                  : 'Do it anyway. The audit log records the override.'
              }
              checked={isOverridden}
              onChange={(checked) => setAct({ ...act, [override]: checked })}
            />
          )}
        </Notice>
      )}
      {tried && <Part title="Dry run" lines={[...tried.effect, tried.undoing]} />}
      <Text label="Reason" hint="For the audit log, with your name." required value={reason} onChange={setReason} />
      {act.act === 'cancel' && <NoResend resend={act.resend} onChange={(resend) => setAct({ ...act, resend })} />}
      {tried && <Command text={tried.command} />}
    </Dialog>
  )
}

function Subject({ names }: { readonly names: Preview['subject'] }) {
  const known = Object.entries(names).filter(([, text]) => text)
  return <Facts facts={Object.fromEntries(known.map(([label, text]) => [label, <Name text={text} />]))} />
}

export function Part({ title, lines }: { readonly title: string; readonly lines: readonly string[] }) {
  if (lines.length === 0) return null
  return (
    <div class="part">
      <h3>{title}</h3>
      <Sentences lines={lines} />
    </div>
  )
}

export function NoResend({
  resend,
  onChange,
}: {
  readonly resend: boolean | undefined
  readonly onChange: (resend: boolean) => void
}) {
  return (
    <Check
      label="Do not repeat a call in doubt"
      checked={resend === false}
      onChange={(checked) => onChange(!checked)}
    />
  )
}

function isComplete(act: Act): boolean {
  if (act.act === 'resolve') return act.proof === 'notApplied' || (act.proof === 'found' && Boolean(act.result))
  if (act.act === 'signal') return Boolean(act.value)
  return act.act !== 'finish' || Boolean(act.job)
}

function Details({ act, onChange }: { readonly act: Act; readonly onChange: (act: Act) => void }) {
  if (act.act === 'pause') {
    return (
      <Text
        label="Minutes"
        hint="The pause then ends by itself. Empty: it lasts until a resume."
        value={act.minutes}
        onChange={(minutes) => onChange({ ...act, minutes: minutes || undefined })}
      />
    )
  }
  if (act.act === 'finish') {
    return (
      <>
        <Text
          label="Kind of job"
          hint="Its handler takes the same steps."
          value={act.job}
          onChange={(job) => onChange({ ...act, job, isKindRight: undefined })}
        />
        <Json
          label="Payload"
          hint="JSON. Empty for the stored one."
          value={act.payload}
          onChange={(payload) => onChange({ ...act, payload: payload || undefined })}
        />
        <Text
          label="Status of the response"
          hint="200 to 299, or none. Empty for that of the route."
          value={act.status}
          onChange={(status) => onChange({ ...act, status: status || undefined })}
        />
      </>
    )
  }
  if (act.act === 'signal') {
    const hint = `JSON for the signal ${visible(act.name)}, as its usual sender would give it.`
    return <Json label="Value" hint={hint} value={act.value} onChange={(value) => onChange({ ...act, value })} />
  }
  if (act.act !== 'resolve') return null
  // An override is given for one proof, and must not carry over to another.
  const change = (members: Partial<typeof act>) => onChange({ ...act, ...members, againstEvidence: false })
  return (
    <fieldset>
      <legend>What does {act.effect === undefined ? 'your own data' : 'the provider'} show?</legend>
      <Check
        group="proof"
        label="It took effect"
        checked={act.proof === 'found'}
        onChange={() => change({ proof: 'found' })}
      />
      <Check
        group="proof"
        label="It was not applied"
        checked={act.proof === 'notApplied'}
        onChange={() => change({ proof: 'notApplied' })}
      />
      {act.proof === 'found' && (
        <Json
          label="Result"
          hint={'JSON with every field that the handler reads, such as {"id":"ch_1","status":"succeeded"}.'}
          value={act.result}
          onChange={(result) => change({ result })}
        />
      )}
    </fieldset>
  )
}

/** The last preview stays visible while the next one is on its way. */
function usePreview(act: Act, ticket: string) {
  const key = ticket + JSON.stringify(act)
  const [state, setState] = useState<{ key?: string; preview?: Preview; failure?: Failure | undefined }>({})
  const isFirst = useRef(true)
  useEffect(() => {
    const left = new AbortController()
    const asked = act.act === 'resolve' && !isComplete(act) ? { ...act, proof: undefined } : act
    async function load(): Promise<void> {
      try {
        setState({ key, preview: await ask('preview', { act: asked }, left.signal) })
      } catch (error) {
        if (left.signal.aborted) return
        const failure = failureOf(error)
        setState((before) => ({ ...before, key, failure }))
        if (failure.kind === 'unavailable') timer = setTimeout(() => void load(), 8 * TYPING_MS)
      }
    }
    let timer = setTimeout(() => void load(), isFirst.current ? 0 : TYPING_MS)
    isFirst.current = false
    return () => {
      left.abort()
      clearTimeout(timer)
    }
  }, [key])
  return { preview: state.preview, failure: state.failure, isCurrent: state.key === key }
}
