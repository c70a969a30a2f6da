/** Runs of a drill that are written by hand, one event on each line. */
import { notRun, resultOf, type WindowResult } from '../../../tools/drill/result.ts'
import type { Boundary } from '../../../tools/drill/run/boundary.ts'
import { countedOf } from '../../../tools/drill/run/count-targets.ts'
import type { RunEvent } from '../../../tools/drill/run/event.ts'
import type { RunResult } from '../../../tools/drill/run/execute.ts'
import type { Verdict } from '../../../tools/drill/run/judge.ts'
import { type Fault, faultText } from '../../../tools/drill/run/window.ts'
import type { Facts } from '../../../tools/drill/wire/facts.ts'
import { statementLabel } from '../../../tools/drill/wire/statement.ts'
import { statementFacts } from '../../../tools/drill/wire/statement-facts.ts'

export interface Written {
  readonly fault: Fault
  readonly verdict: Verdict
  /** The wrong count: SQL, `queue` or `function`. Default: the table `orders`. */
  readonly effects?: string
  /**
   * `TEXT -> ANSWER` is a statement, or with `redis`, `http`, `amqp` or `socket` in front another step, whose facts may
   * follow as JSON. `FAULT` strikes the step before it. `ARRIVES`, `MESSAGE` and `ANSWERS 200` concern the delivery.
   * `2: ` in front names the process, `1b: ` also its second connection.
   */
  readonly lines: readonly string[]
  readonly deliveries?: number
  readonly more?: Partial<RunResult>
}

const LINE = /^(?:(\d)(b)?: )?(?:(redis|http|amqp|socket) )?(.+?)(?: (\{".*\}))?(?: -> (.+))?$/

function eventsOf(lines: readonly string[], fault: Fault): readonly RunEvent[] {
  const events: RunEvent[] = []
  const open = new Set<string>()
  let told = 0
  for (const line of lines) {
    const [, number = '1', other, kind = 'sql', text = '', json, answer] = LINE.exec(line) ?? []
    const actor = Number(number)
    if (text === 'FAULT') {
      const boundary = events.findLast((event) => event.boundary !== undefined)?.boundary
      events.push({ actor, kind: 'fault', text: 'meets the fault', fault, boundary })
    } else if (text === 'ARRIVES') events.push({ actor, kind: 'delivery', text: 'POST /orders arrives' })
    else if (text === 'MESSAGE') events.push({ actor: 0, kind: 'delivery', text: 'a message is published to orders' })
    else if (text.startsWith('ANSWERS ')) {
      const outcome = text.startsWith('ANSWERS 2') ? 'done' : text.startsWith('ANSWERS 400') ? 'refused' : 'again'
      if (outcome === 'done') told += 1
      const answers = events.findLast((event) => event.kind === 'delivery')
      events.push({ actor, kind: 'answer', text: text.slice('ANSWERS '.length), outcome, answers })
    } else {
      const label = kind === 'sql' ? statementLabel(text) : text
      const connection = `${actor}${other}`
      if (label === 'BEGIN') open.add(connection)
      if (label === 'COMMIT' || label === 'ROLLBACK') open.delete(connection)
      const failed = /^\d\d[\dP]\d\d$/.test(answer ?? '')
      const durable = !failed && answer !== 'nil' && !label.startsWith('GET')
      const inTransaction = kind === 'sql' && open.has(connection)
      const boundary: Boundary = {
        kind: kind as Boundary['kind'],
        label,
        nth: 1,
        position: events.filter((event) => event.kind === 'step' && event.actor === actor).length + 1,
        connection: other === undefined ? 1 : 2,
        facts: kind === 'sql' ? statementFacts(text) : (JSON.parse(json ?? '{}') as Facts),
        answer: answer === undefined ? undefined : { text: answer, failed, durable, inTransaction },
        toldBefore: told,
        toldAfter: told,
      }
      const step: RunEvent = { actor, kind: 'step', text: `${kind}:${boundary.position}:${label}`, boundary }
      events.push(step)
      if (answer !== undefined) events.push({ actor, kind: 'answer', text: answer, boundary, answers: step })
    }
  }
  return events
}

export function traceOf(lines: readonly string[]): readonly Boundary[] {
  return eventsOf(lines, 'none').flatMap(({ kind, boundary }) => (kind === 'step' && boundary ? [boundary] : []))
}

export function windowOf(written: Written, name: string = faultText(written.fault)): WindowResult {
  const { fault, verdict, effects = 'select count(*) from orders', lines, deliveries = 1, more } = written
  const count = effects === 'queue' ? { queue: 'events' } : effects === 'function' ? () => 0 : effects
  const off = verdict === 'DUPLICATE' ? 1 : verdict === 'LOST' || verdict === 'STUCK' ? -1 : 0
  const kind = verdict === 'STUCK' ? 'unsettled' : 'done'
  const run = {
    verdict,
    reached: true,
    counts: { effects: deliveries + off },
    expected: { effects: deliveries },
    counted: countedOf({ counts: [['effects', count]] }),
    ended: Array.from({ length: deliveries }, (_, delivery) => ({ delivery, kind, reason: '' }) as const),
    deaths: [],
    events: eventsOf(lines, fault),
    traces: [],
    output: '',
    tookMs: 0,
    settledMs: 0,
    ...more,
  }
  return resultOf({ window: { fault }, name }, run)
}

export const windowNotRun = (fault: Fault): WindowResult => notRun({ window: { fault }, name: faultText(fault) })
