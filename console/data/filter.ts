/**
 * A form whose fields become the parameters of its page.
 *
 * @module
 */

import { useState } from 'preact/hooks'
import { linkTo, type Parameters } from './place.ts'

export function useFilter(page: 'audit' | 'jobs' | 'schedules', given: Parameters) {
  const [typed, setTyped] = useState(given)
  const field = (name: string) => ({
    value: typed[name],
    onChange: (value: string) => setTyped({ ...typed, [name]: value }),
  })
  const submit = (event: Event) => {
    event.preventDefault()
    location.hash = linkTo(page, typed)
  }
  return { field, submit }
}

/** A table shows a scope as JSON, and a reader may paste that. */
export function scopeOf(text: string | undefined): string | string[] | undefined {
  try {
    return text?.startsWith('[') ? (JSON.parse(text) as string[]) : text
  } catch {
    return text
  }
}
