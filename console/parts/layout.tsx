/**
 * The pieces that every page is made of.
 *
 * @module
 */

import type { ComponentChildren } from 'preact'
import { useContext, useEffect, useId, useState } from 'preact/hooks'
import type { Failure } from '../../tools/console/protocol.ts'
import type { Loaded } from '../data/read.ts'
import { SessionContext } from '../data/session.ts'
import { visible, withFlags } from './format.ts'
import { Icon, type IconName } from './icon.tsx'
import { withTimes } from './time.tsx'

export type Tone = 'good' | 'warn' | 'bad' | 'info' | 'repeat' | 'plain'

interface Children {
  readonly children?: ComponentChildren
}

interface Titled extends Children {
  readonly title: string
  readonly about?: ComponentChildren
  readonly actions?: ComponentChildren
}

export function Page({ title, about, actions, children }: Titled) {
  useEffect(() => {
    document.title = `${title} · effectively-once`
  }, [title])
  return (
    <>
      <div class="page-head">
        <div>
          <h1>{title}</h1>
          {about && <p class="muted">{about}</p>}
        </div>
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
    </>
  )
}

export function Card({ title, about, actions, children }: Titled) {
  return (
    <section class="card">
      <div class="card-head">
        <div>
          <h2>{title}</h2>
          {about && <p class="muted">{about}</p>}
        </div>
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
    </section>
  )
}

export function Badge({ tone = 'plain', children }: Children & { readonly tone?: Tone | undefined }) {
  return <span class={`badge ${tone}`}>{children}</span>
}

/** A stored id or name. */
export function Name({ text }: { readonly text: string | null | undefined }) {
  return text ? <code>{visible(text)}</code> : <span class="muted">–</span>
}

export function Empty({ icon, title, children }: Children & { readonly icon: IconName; readonly title: string }) {
  return (
    <div class={`empty ${icon === 'check' ? 'good' : 'plain'}`}>
      <span class="disc">
        <Icon name={icon} />
      </span>
      <strong>{title}</strong>
      {children && <div class="muted">{children}</div>}
    </div>
  )
}

const ICONS: Partial<Record<Tone, IconName>> = { good: 'check', warn: 'alert', bad: 'alert' }

export function Notice({ tone = 'plain', children }: Children & { readonly tone?: Tone }) {
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : undefined}>
      <Icon name={ICONS[tone] ?? 'info'} />
      <div>{children}</div>
    </div>
  )
}

interface SentencesProps {
  readonly lines: readonly string[]
  /** Draws the text that is not code. */
  readonly words?: (text: string) => ComponentChildren
}

/** Sentences of the server, in which back quotes mark code. */
export function Sentences({ lines, words = withTimes }: SentencesProps) {
  return lines.map((line) => (
    <p>
      {visible(line)
        .split(/`([^`]+)`/)
        .map((part, at) => (at % 2 === 1 ? <code>{part}</code> : words(part)))}
    </p>
  ))
}

export function Gaps({ title, lines }: { readonly title: string; readonly lines: readonly string[] }) {
  if (lines.length === 0) return null
  return (
    <Notice>
      <strong>{title}</strong>
      <Sentences lines={lines} />
    </Notice>
  )
}

export function FailureNotice({ failure, children }: Children & { readonly failure: Failure | undefined }) {
  if (failure === undefined) return null
  return (
    <Notice tone={failure.kind === 'absent' ? 'plain' : 'bad'}>
      <Sentences lines={[failure.message]} />
      {children}
    </Notice>
  )
}

export function Loading() {
  return (
    <div class="loading" role="status" aria-label="Loading">
      <span />
      <span />
      <span />
    </div>
  )
}

interface AnsweredProps<Answer> {
  readonly loaded: Loaded<Answer>
  readonly children: (answer: Answer) => ComponentChildren
}

/** The states of a read. After a failure the last answer stays, and is marked as old. */
export function Answered<Answer>({ loaded: { answer, failure }, children }: AnsweredProps<Answer>) {
  const isRetried = failure?.kind === 'unavailable' || failure?.kind === 'failed'
  return (
    <>
      <FailureNotice failure={failure}>
        {isRetried && <p>{answer === undefined ? '' : 'You see the last answer. '}The page keeps trying.</p>}
      </FailureNotice>
      {answer === undefined ? failure === undefined && <Loading /> : children(answer)}
    </>
  )
}

/** A command to copy. */
export function Command({ text: bare }: { readonly text: string }) {
  const text = withFlags(bare, useContext(SessionContext)?.flags)
  const [copied, setCopied] = useState('')
  const copy = () => void navigator.clipboard.writeText(text).then(() => setCopied(text))
  return (
    <div class="command">
      <code>
        {visible(text)
          .split(/(--[a-z-]+)/)
          .map((part, at) => (at % 2 === 1 ? <span>{part}</span> : part))}
      </code>
      {/* Browsers give the clipboard only to HTTPS and to this machine. */}
      {isSecureContext && (
        <button type="button" class="quiet" aria-label={copied === text ? 'Copied' : 'Copy the command'} onClick={copy}>
          <Icon name={copied === text ? 'check' : 'copy'} />
        </button>
      )}
    </div>
  )
}

export function Commands({ texts, isOpen }: { readonly texts: readonly string[]; readonly isOpen?: boolean }) {
  if (texts.length === 0) return null
  return (
    <details class="commands" open={isOpen}>
      <summary>In a terminal</summary>
      {texts.map((text) => (
        <Command key={text} text={text} />
      ))}
    </details>
  )
}

interface FieldProps {
  readonly label: string
  readonly hint?: string | undefined
  readonly children: (ids: { readonly id: string; readonly 'aria-describedby'?: string }) => ComponentChildren
}

export function Field({ label, hint, children }: FieldProps) {
  const id = useId()
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {children(hint === undefined ? { id } : { id, 'aria-describedby': `${id}-hint` })}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  )
}

export function Facts({ facts }: { readonly facts: Readonly<Record<string, ComponentChildren>> }) {
  return (
    <dl class="facts">
      {Object.entries(facts).map(
        ([name, value]) =>
          value != null && (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  )
}
