/**
 * Command: an act of the console as a line for a POSIX shell.
 *
 * @module
 */

import { CLI } from '../../../src/shared/cli-command.ts'
import { shellWord } from '../../../src/shared/shell-word.ts'
import type { Act, Bulk, Person } from '../protocol.ts'
import { targetOf } from './undoing.ts'
import { jsonOf } from './validate-input.ts'

type Flags = Readonly<Record<string, string | number | boolean | null | undefined>>

export type ConnectionFlags = Readonly<Partial<Record<'config' | 'database' | 'schema', string | undefined>>>

/** An address may hold a password, so a placeholder stands for it. The command refuses that until it is replaced. */
export function flagsOf({ config, database, schema }: ConnectionFlags): string {
  return optionsOf({ config, database: database && 'URL', schema }).join(' ')
}

export function commandOf(act: Act, person: Person, version: string | null): string {
  const on = (verb: string, id: string, flags?: Flags) => lineOf(verb, id, { ...flags, 'if-version': version }, person)
  switch (act.act) {
    case 'resolve': {
      const found = act.proof === undefined ? 'JSON' : act.proof === 'found' && oneLine(jsonOf('result', act.result))
      const proof = { found, 'not-applied': act.proof === 'notApplied', 'against-evidence': act.againstEvidence }
      return on('resolve', act.id, { effect: act.effect, ...proof })
    }
    case 'finish': {
      const payload = act.payload === undefined ? undefined : oneLine(jsonOf('payload', act.payload))
      return on('finish', act.id, { job: act.job || 'KIND', payload, status: act.status })
    }
    case 'redrive':
      return on(act.act, act.id, { override: act.override })
    case 'signal':
      return on(`signal ${shellWord(act.id)}`, act.name, {
        value: act.value ? oneLine(jsonOf('value', act.value)) : 'JSON',
      })
    case 'acceptChanged':
      return on('redrive', act.id, { 'accept-changed': true, override: act.override })
    case 'cancel':
      return on(act.act, act.id, { 'no-resend': act.resend === false })
    case 'redriveMessage':
      return lineOf('redrive', act.id, { [act.box]: true, override: act.box === 'inbox' && act.override }, person)
    case 'discardMessage':
      return lineOf('discard', act.id, { [act.box]: true }, person)
    case 'account':
      return on('account', act.providerKey)
    case 'accountForJob':
      return on('account', act.id)
    case 'accountForRows':
      return on('account', act.id, {
        effect: act.effect,
        rows: act.rows ?? 'none',
        'row-id': act.row?.id,
        'row-amount': act.row?.amount,
        'row-currency': act.row?.currency,
      })
    case 'pause':
    case 'resume':
      return lineOf(act.act, undefined, { [act.part]: act.name, for: act.minutes && `${act.minutes}m` }, person)
    case 'undo': {
      const { verb, id, subject, effect, box } = targetOf(act.of)
      return on(`undo ${verb}`, id ?? subject, { effect, ...(box && { [box]: true }) })
    }
  }
}

/** For a dry run too it is the command of the act, as in a preview. */
export function bulkCommand({ act, filter, limit, perSecond, resend, override }: Bulk, person: Person): string {
  const { of, waiting, cause, error, kind, topic, exact, consumer, fromMs, toMs, effect } = filter
  if (act === 'account') {
    const entries = effect === undefined ? { refused: true, kind } : { all: true, effect }
    return lineOf(act, undefined, { ...entries, limit, rate: perSecond }, person)
  }
  const [from, to] = [fromMs, toMs].map((atMs) => (atMs === undefined ? undefined : new Date(atMs).toISOString()))
  const scope = filter.scope === undefined ? undefined : oneLine([filter.scope].flat())
  const conditions = { cause, error, kind, topic, consumer, scope, from, to }
  const all = Object.values(conditions).every((value) => value === undefined)
  return lineOf(
    act,
    undefined,
    {
      [of]: of !== 'operations',
      all,
      waiting,
      ...conditions,
      exact,
      limit,
      rate: perSecond,
      'no-resend': resend === false,
      override,
    },
    person,
  )
}

function lineOf(verb: string, subject: string | undefined, flags: Flags, { name }: Person): string {
  const options = optionsOf({ ...flags, actor: name, reason: 'WHY' })
  const named = subject === undefined ? [] : [shellWord(subject)]
  return [CLI, verb, ...(subject?.startsWith('-') ? [...options, '--', ...named] : [...named, ...options])].join(' ')
}

function optionsOf(flags: Flags): string[] {
  return Object.entries(flags).flatMap(([flag, value]) => {
    if (value === true) return `--${flag}`
    return value === false || value === null || value === undefined ? [] : `--${flag} ${shellWord(String(value))}`
  })
}

/** `shellWord` would replace line breaks and invisible characters, and so change the value. */
function oneLine(value: unknown): string {
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  return JSON.stringify(value).replaceAll(/[\p{C}\u2028\u2029]/gu, (found) => found.split('').map(escaped).join(''))
}
