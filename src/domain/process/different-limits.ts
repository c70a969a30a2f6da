/**
 * Different limits: processes that have other numbers under one `limit.name`. Each claim keeps the numbers of its own process, so
 * a deploy that changes them stops no job. Only a difference that outlasts a deploy is reported.
 *
 * @module
 */

import type { ProcessRow, ProcessSample } from '../../contracts/store/process-rows.ts'
import type { Reporter } from '../../shared/reporter.ts'
import type { Registry } from '../../shared/running-parts.ts'

type Limits = NonNullable<ProcessSample['limits']>

const DEPLOY_MS = 900_000

/** The shared limits of these kinds, for the row of this process. */
export function limitsOf({ limits }: Registry, kinds: readonly { readonly name: string }[]): Limits | undefined {
  const shared = kinds.flatMap((kind) => {
    const { name = '', numbers } = limits.get(kind.name) ?? {}
    return numbers === undefined ? [] : [[name, numbers] as const]
  })
  return shared.length === 0 ? undefined : Object.fromEntries(shared)
}

export function reportDifferentLimits(reporter: Reporter, own: Limits, running: readonly ProcessRow[]): void {
  const settled = running.filter(({ uptimeMs }) => uptimeMs >= DEPLOY_MS)
  for (const name of Object.keys(own)) {
    const having = settled.filter(({ limits = {} }) => Object.hasOwn(limits, name))
    const byNumbers = new Map(having.map(({ limits, host, pid }) => [limits?.[name], `${host} (pid ${pid})`]))
    if (byNumbers.size < 2) continue
    const all = Array.from(byNumbers, ([numbers, process]) => `${numbers} on ${process}`).join(', ')
    const next = 'Together they may reach the highest numbers. Deploy the same ones everywhere'
    reporter.failed('limit-differs', `Workers have different numbers for the limit "${name}": ${all}. ${next}`, name)
  }
}
