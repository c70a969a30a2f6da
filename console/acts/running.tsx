/**
 * Running: the bulk act of this tab, and its progress. It goes on while the reader visits other pages, and stops with the tab.
 *
 * @module
 */

import type { BulkProgress } from '../../src/admin/bulk/batch-loop.ts'
import type { Bulk, Failure } from '../../tools/console/protocol.ts'
import { ask, failureOf, run } from '../data/ask.ts'
import { linkTo } from '../data/place.ts'
import { refresh } from '../data/read.ts'
import { Shared, useShared } from '../data/shared.ts'
import { number, visible } from '../parts/format.ts'
import { FailureNotice, Sentences } from '../parts/layout.tsx'
import { newTicket } from './act.tsx'

interface Running {
  readonly bulk: Bulk
  readonly stop: () => void
  readonly state: 'running' | 'stopped' | 'ended'
  readonly progress?: BulkProgress
  readonly message?: string
  readonly failure?: Failure | undefined
}

export const BULK_VERBS = { redrive: 'Redrive', discard: 'Discard', cancel: 'Abort', account: 'Account for' } as const

const STOP_MS = 3_000

export const running = new Shared<Running | null>(null)

addEventListener('beforeunload', (event) => {
  if (running.value?.state === 'running') event.preventDefault()
})

export async function start(bulk: Bulk): Promise<void> {
  if (running.value?.state === 'running') return
  const [ticket, connection] = [newTicket(), new AbortController()]
  const close = () => connection.abort()
  // Behind a load balancer, the question may reach a process that does not run the act.
  const stop = () =>
    void ask('stop', { ticket }, AbortSignal.timeout(STOP_MS)).then(({ isStopping }) => isStopping || close(), close)
  let last: Running = { bulk, stop, state: 'running' }
  const change = (members: Partial<Running>) => running.set((last = { ...last, ...members }))
  change({})
  try {
    const report = await run('bulk', { ...bulk, ticket }, (progress) => change({ progress }), connection.signal)
    change({ state: report.stopped ? 'stopped' : 'ended', progress: report, message: report.message })
  } catch (error) {
    change({ state: 'stopped', failure: connection.signal.aborted ? undefined : failureOf(error) })
  }
  refresh()
}

export function subjectOf({ of, waiting, cause, error, consumer, kind, topic, scope }: Bulk['filter']): string {
  const rows = of === 'operations' ? of : of === 'outbox' ? 'events' : 'messages'
  const state =
    waiting === true ? 'waiting ' : waiting === undefined ? '' : of === 'operations' ? 'stopped ' : 'quarantined '
  return visible([state + rows, scope, consumer, kind, topic, cause, error].filter(Boolean).join(' · '))
}

export function bulkTitle({ act, filter }: Pick<Bulk, 'act' | 'filter'>): string {
  const entries = filter.effect === undefined ? `refused jobs · ${filter.kind}` : `listed calls · ${filter.effect}`
  return `${BULK_VERBS[act]} ${act === 'account' ? visible(entries) : subjectOf(filter)}`
}

/** Acts on refused jobs have names of their own in the audit log. */
function auditedAs({ act, filter: { of, cause, effect } }: Bulk): string {
  if (act === 'account' && effect === undefined) return 'close'
  return of === 'operations' && cause === 'refused' ? 'rerun' : act
}

export function RunningPanel() {
  const current = useShared(running)
  if (current === null) return null
  const { bulk, stop, state, progress, message, failure } = current
  const { total = 0, done = 0, refused = {} } = progress ?? {}
  const reached = Object.values(refused).reduce((sum, count) => sum + count, done)
  const rest = { ...bulk, limit: bulk.limit === undefined ? undefined : bulk.limit - done }
  const said = { running: 'Running', stopped: 'Stopped', ended: 'Finished' }[state]
  return (
    <section class="card running" aria-label="Bulk act">
      <div class="card-head">
        <div>
          <strong>{bulkTitle(bulk)}</strong>
          <p class="muted">
            <span role="status">{said}</span>: {state === 'stopped' && progress && message === undefined && 'at least '}
            {progress === undefined ? 'counting' : `${number(done)} of ${number(total)} done`}
            {reached > done && `, ${number(reached - done)} left as they were`}
          </p>
        </div>
        <div class="actions">
          {state !== 'ended' && rest.limit !== 0 && (
            <button type="button" class="main" onClick={() => (state === 'running' ? stop() : void start(rest))}>
              {state === 'running' ? 'Stop' : 'Resume'}
            </button>
          )}
          {state !== 'running' && (
            <>
              <a class="button" href={linkTo('audit', { act: auditedAs(bulk) })}>
                {auditedAs(bulk) === bulk.act && bulk.act !== 'cancel' ? 'See or undo' : 'See in Audit'}
              </a>
              <button type="button" onClick={() => running.set(null)}>
                Dismiss
              </button>
            </>
          )}
        </div>
      </div>
      <div class="card-body">
        <progress
          aria-label="Progress"
          max={Math.max(total, 1)}
          value={state === 'ended' ? Math.max(total, 1) : reached}
        />
        {message && <Sentences lines={message.split('\n')} />}
        <FailureNotice failure={failure} />
      </div>
    </section>
  )
}
