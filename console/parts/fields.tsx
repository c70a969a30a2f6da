/**
 * Fields of forms, each with its label.
 *
 * @module
 */

import { Field } from './layout.tsx'

interface Props {
  readonly label: string
  readonly hint?: string | undefined
  readonly value: string | undefined
  readonly onChange: (value: string) => void
}

interface TextProps extends Props {
  readonly type?: 'text' | 'number' | 'datetime-local'
  readonly step?: number
  readonly placeholder?: string | undefined
  readonly required?: boolean
  readonly suggestions?: readonly string[]
}

/** As `once.admin` takes for a reason. */
const CHARS_MAX = 1_000
const MORE_THAN_SPACES = { pattern: '.*\\S.*', title: 'Enter more than spaces.' }

export function Text({ label, hint, value = '', onChange, suggestions, type = 'text', ...more }: TextProps) {
  return (
    <Field label={label} hint={hint}>
      {(ids) => (
        <>
          <input
            {...ids}
            {...more}
            {...(more.required === true && MORE_THAN_SPACES)}
            type={type}
            value={value}
            maxLength={CHARS_MAX}
            autocomplete="off"
            {...(suggestions && { list: `${ids.id}-list` })}
            onInput={(event) => onChange(event.currentTarget.value)}
          />
          {suggestions && (
            <datalist id={`${ids.id}-list`}>
              {suggestions.map((one) => (
                <option key={one} value={one} />
              ))}
            </datalist>
          )}
        </>
      )}
    </Field>
  )
}

export function Json({ label, hint, value = '', onChange }: Props) {
  return (
    <Field label={label} hint={hint}>
      {(ids) => (
        <textarea {...ids} rows={2} spellcheck={false} value={value} onInput={(e) => onChange(e.currentTarget.value)} />
      )}
    </Field>
  )
}

export function Choice({
  label,
  hint,
  value = '',
  onChange,
  options,
}: Props & { options: readonly (readonly [value: string, text: string])[] }) {
  return (
    <Field label={label} hint={hint}>
      {(ids) => (
        <select {...ids} value={value} onChange={(event) => onChange(event.currentTarget.value)}>
          {options.map(([one, text]) => (
            <option key={one} value={one}>
              {text}
            </option>
          ))}
        </select>
      )}
    </Field>
  )
}

interface CheckProps {
  readonly label: string
  /** Makes it one of a group of radio buttons. */
  readonly group?: string
  readonly checked: boolean | undefined
  readonly onChange: (checked: boolean) => void
}

export function Check({ label, group, checked = false, onChange }: CheckProps) {
  const shared = {
    checked,
    onChange: (event: { currentTarget: HTMLInputElement }) => onChange(event.currentTarget.checked),
  }
  return (
    <label class="check">
      {group === undefined ? <input type="checkbox" {...shared} /> : <input type="radio" name={group} {...shared} />}
      {label}
    </label>
  )
}
