/**
 * Probe: repeats one request to a running service in the ways that real clients do, and counts its effects in the
 * service's database.
 *
 * @module
 */

import type { Permissions } from '../drill/safety-checks.ts'
import { isFailure, isPass, NO_FAILURE } from './advice.ts'
import { type Baseline, findBaseline, learnRepeat } from './baseline.ts'
import { nameOf } from './body.ts'
import { connector, tablesRead } from './database.ts'
import { Examiner, type Finding } from './examine.ts'
import { cutAfter, cutAt, dropAnswer, hangUp, otherBody, type Play, race, repeat } from './faults.ts'
import { decoded, newIds, type RequestOptions, templateOf } from './request.ts'
import { hider, refuseTargets, refuseValuable } from './safety.ts'
import { NotRun } from './table-locks.ts'
import { isSame, type Scene } from './trial.ts'

/** In their order. The cut comes last, because a service may not survive it. */
export const TESTS = {
  once: 'once',
  twice: 'twice, one after the other',
  'at-once': 'three at once, writes held',
  'lost-answer': 'answer lost, sent again',
  'other-body': 'another body under the same key',
  cut: 'database connection cut, sent again',
} as const

export type TestName = keyof typeof TESTS

export interface ProbeOptions extends RequestOptions, Permissions {
  readonly databaseUrl: string
  readonly counts: readonly string[]
  /** `once` always runs, because it shows what one effect is. */
  readonly only?: readonly TestName[] | undefined
  readonly bail?: boolean | undefined
  readonly waitMs?: number | undefined
  /** The folder from which `pg` is looked up. */
  readonly cwd: string
  readonly signal: AbortSignal
  readonly onStart?: ((start: ProbeStart) => void) | undefined
  readonly onTest?: ((test: TestResult) => void) | undefined
  readonly onWait?: ((text: string) => void) | undefined
}

export interface ProbeStart {
  /** Method and URL, without credentials and query. */
  readonly request: string
  /** The change of each count by one request. */
  readonly effect: readonly number[]
  /** The member of the body to which the probe gives new values, if it had to choose one. */
  readonly varied: string | undefined
}

export interface TestResult extends Finding {
  readonly test: TestName
}

export interface ProbeResult extends ProbeStart {
  /** Every chosen test was finished, and none failed. */
  readonly passed: boolean
  readonly tests: readonly TestResult[]
  readonly tookMs: number
}

/** For each counted table. Some drivers prepare a statement in a transaction of its own, which counts too. */
const COMMITS_CUT_MAX = 8
const NOT_NEW =
  'The service makes no effect for a second request, so the probe cannot start a new operation. Put {id} or {number} where the request has its id, in --data, --header or the URL, and in --count if that names the id'

/** After an abort, the result has the tests that were finished. @throws {ProbeRefused} */
export async function probe(given: ProbeOptions): Promise<ProbeResult> {
  const startedAt = performance.now()
  const socket = socketUrlOf(given.databaseUrl)
  const options = socket
    ? { ...given, databaseUrl: socket.href, allowHosts: [...given.allowHosts, socket.hostname] }
    : given
  const { databaseUrl, counts, signal } = options
  const template = templateOf(options)
  refuseTargets(template, databaseUrl, options)
  const connect = await connector(databaseUrl, options.cwd)
  const session = await connect()
  try {
    await refuseValuable(session, databaseUrl, options)
    const scene: Scene = {
      session,
      connect,
      counts,
      tables: await tablesRead(session, counts, newIds()),
      checksCertificate: options.allowHosts.includes(new URL(template.origin).hostname),
      waitMs: options.waitMs,
      signal,
      onWait: options.onWait ?? (() => {}),
      template,
      latencyMs: undefined,
      lagMs: 0,
      replays: false,
      usual: undefined,
      wasStuck: false,
    }
    const baseline = await findBaseline(scene, hider(template, databaseUrl))
    if (options.only?.every((test) => test === 'once') !== true) await learnRepeat(baseline.first)
    const { identity } = scene.template
    const start: ProbeStart = {
      request: `${template.method} ${template.origin}${template.path.replace(/\?.*/, '')}`,
      effect: baseline.first.change,
      varied: identity && nameOf(identity),
    }
    options.onStart?.(start)
    const tests = await runTests(scene, baseline, options)
    const passed = tests.every(({ verdict }) => isPass(verdict))
    return { ...start, passed, tests, tookMs: Math.round(performance.now() - startedAt) }
  } finally {
    await session.end()
  }
}

async function runTests(scene: Scene, baseline: Baseline, options: ProbeOptions): Promise<TestResult[]> {
  const { first, second } = baseline
  const examiner = new Examiner(scene, baseline)
  const results: TestResult[] = []
  const findingOf = async (test: TestName): Promise<Finding> => {
    if (test === 'once') return { verdict: 'ok', effects: first.change.map(() => 1), answers: [first.answer.status] }
    scene.signal.throwIfAborted()
    if (options.bail === true && results.some(({ verdict }) => isFailure(verdict)))
      throw new NotRun('--bail has stopped the probe')
    if (examiner.ended !== undefined) throw new NotRun(examiner.ended)
    if (test === 'other-body' && examiner.repeatsRun)
      throw new NotRun('This test needs a service that recognises a repeat')
    if (second !== undefined) return worstOf(examiner, playsOf(test, scene))
    // The only operation can still be repeated, unless the search for another one has moved the count.
    if (test !== 'twice' || !isSame(await first.trial.change(), first.change)) throw new NotRun(NOT_NEW)
    return (await examiner.examine(repeat, first.trial)) ?? notRun(NOT_NEW)
  }
  for (const test of Object.keys(TESTS) as TestName[]) {
    if (test !== 'once' && options.only?.includes(test) === false) continue
    const finding = await findingOf(test).catch((error: unknown) => {
      if (scene.signal.aborted) return notRun('The probe was interrupted')
      if (error instanceof NotRun) return notRun(error.message)
      throw error
    })
    results.push({ test, ...finding })
    options.onTest?.({ test, ...finding })
  }
  return results
}

/** The parts of a test. Each is a series, which ends at the first fault that finds no place. */
function playsOf(test: Exclude<TestName, 'once'>, { tables }: Scene): readonly (readonly Play[])[] {
  switch (test) {
    case 'twice':
      return [[repeat]]
    case 'at-once':
      return [[race]]
    case 'lost-answer':
      return [[dropAnswer], [hangUp]]
    case 'other-body':
      return [[otherBody]]
    case 'cut':
      return [...tables.map((table) => Array.from({ length: COMMITS_CUT_MAX }, (_, n) => cutAt(table, n))), [cutAfter]]
  }
}

/** The first finding that is no pass, or else one that has advice, with the answers of all parts. */
async function worstOf(examiner: Examiner, parts: readonly (readonly Play[])[]): Promise<Finding> {
  const answers: Finding['answers'][number][] = []
  let passed: Finding | undefined
  for (const series of parts) {
    for (const [index, play] of series.entries()) {
      const finding = await examiner.examine(play)
      if (finding === undefined) break
      answers.push(...finding.answers)
      if (!isPass(finding.verdict)) return { ...finding, answers }
      if (passed?.advice === undefined) passed = finding
      if (index + 1 === COMMITS_CUT_MAX) passed = { ...finding, ...NO_FAILURE.moreCommits(COMMITS_CUT_MAX) }
    }
  }
  if (passed !== undefined) return { ...passed, answers }
  throw new NotRun('No write of the service waited for the tables of --count. Count a table that it writes')
}

const notRun = (reason: string): Finding => ({ ...NO_FAILURE.notRun(reason), effects: [], answers: [] })

const URL_PARTS =
  /^(postgres[\w+]*):\/\/(?:([^/?#:]*)(?::([^/?#]*))?@)?([^/?#:@]*)(?::(\d+))?\/([^/?#@]+)(?:\?([^#]*))?$/

/**
 * The same database with the socket's folder as the URL's host, so that the checks and the driver read the same place.
 * Undefined if the URL does not name exactly one socket.
 */
function socketUrlOf(given: string): URL | undefined {
  const [, scheme, user = '', password = '', host = '', port = '', name = '', query] = URL_PARTS.exec(given) ?? []
  const parameters = new URLSearchParams(query)
  const [folder = decoded(host), another] = parameters.getAll('host')
  if (!folder.startsWith('/') || another !== undefined) return undefined
  // `pg` encodes a URL with a stray % once more, and would then look the folder up as a host.
  const part = (text: string): string => encodeURIComponent(decoded(text))
  const url = new URL(`${scheme}://${part(user)}:${part(password)}@${encodeURIComponent(folder)}/${part(name)}`)
  url.port = parameters.get('port') ?? port
  parameters.delete('host')
  parameters.delete('port')
  url.search = parameters.toString()
  return url
}
