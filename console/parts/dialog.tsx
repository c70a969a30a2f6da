/**
 * Dialog: one modal form at a time. It lives outside the pages, so a poll that removes its button does not close it.
 *
 * @module
 */

import type { ComponentChildren, RefObject, VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { place } from '../data/place.ts'
import { Shared, useShared } from '../data/shared.ts'
import { Icon } from './icon.tsx'

export const dialog = new Shared<VNode | null>(null)

place.subscribe(() => dialog.set(null))

/** A browser returns the focus only to a button that still exists, and not from a dialog that has replaced the first one. */
export function OpenDialog({ fallback }: { readonly fallback: RefObject<HTMLElement | null> }) {
  const shown = useShared(dialog)
  const opener = useRef<HTMLElement | null>(null)
  if (shown !== null) opener.current ??= document.activeElement as HTMLElement
  useLayoutEffect(() => {
    if (shown !== null || opener.current === null) return undefined
    const button = opener.current
    opener.current = null
    button.focus()
    // The next poll may still remove the button.
    const removal = new MutationObserver(keepFocus)
    function keepFocus(): void {
      if (document.activeElement === document.body) fallback.current?.focus({ preventScroll: true })
      if (document.activeElement !== button) removal.disconnect()
    }
    removal.observe(document.body, { childList: true, subtree: true })
    keepFocus()
    return () => removal.disconnect()
  }, [shown])
  return shown
}

interface Props {
  readonly title: string
  readonly onSubmit?: () => void
  readonly buttons?: ComponentChildren
  readonly children: ComponentChildren
}

export function Dialog({ title, onSubmit, buttons, children }: Props) {
  const element = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => element.current?.showModal(), [])
  // A step of the dialog may remove the button that has the focus.
  useLayoutEffect(() => {
    const { current } = element
    if (current?.contains(document.activeElement) === false) current.querySelector<HTMLElement>('.close')?.focus()
  })
  // A dry run that arrives above the focused field would push it out of view.
  const height = useRef(0)
  useLayoutEffect(() => {
    const body = element.current?.querySelector('.dialog-body')
    if (
      body?.scrollHeight !== height.current &&
      body?.contains(document.activeElement) === true &&
      body !== document.activeElement
    )
      document.activeElement?.scrollIntoView({ block: 'nearest' })
    height.current = body?.scrollHeight ?? 0
  })
  const submit = (event: Event) => {
    event.preventDefault()
    onSubmit?.()
  }
  // The browser tells of a closing later, and by then a quick key may have opened the next dialog.
  const close = () => {
    if (element.current === null) return
    element.current.close()
    dialog.set(null)
  }
  return (
    <dialog ref={element} aria-labelledby="dialog-title" onCancel={close} onClose={close}>
      <form onSubmit={submit}>
        <h2 id="dialog-title">{title}</h2>
        {/* Without a field, the keyboard needs this stop to scroll a long text. */}
        <div class="dialog-body" tabIndex={onSubmit ? undefined : 0}>
          {children}
        </div>
        <div class="actions">
          <button type="button" class="close" onClick={close}>
            <Icon name="cross" />
            Close
          </button>
          {buttons}
        </div>
      </form>
    </dialog>
  )
}
