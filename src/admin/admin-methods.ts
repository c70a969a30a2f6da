/**
 * Admin methods: the code of `once.admin`, as one module that is loaded lazily.
 *
 * @module
 */

import { withReadableErrors } from '../domain/encrypted/error-text.ts'
import type { Engine } from '../domain/operation/engine.ts'
import { processes } from '../domain/process/read.ts'
import { asAct } from './act-event.ts'
import type { LiveAdmin } from './admin-type.ts'
import { audit } from './audit/audit.ts'
import { accountForAll } from './bulk/account-for-all.ts'
import { bulk } from './bulk/bulk.ts'
import { matching } from './bulk/list-matching-items.ts'
import { resolveAll } from './bulk/resolve-all.ts'
import { accountForRows, compare, effectNames } from './comparison/compare.ts'
import { erase } from './erasure/erase.ts'
import { evidence } from './evidence/evidence.ts'
import { withFirstPlaces } from './failure-source-lines.ts'
import { standstillsAndFindings } from './inspection/findings.ts'
import { listHorizons } from './inspection/horizons.ts'
import { history, unaccounted, unfinished } from './inspection/operation-and-call-lists.ts'
import { overview } from './inspection/overview.ts'
import { show } from './inspection/show.ts'
import { pause, resume } from './pause/pause.ts'
import { purge } from './purge/purge.ts'
import { message } from './reading/message.ts'
import { refusedJobs } from './refused/list.ts'
import { accountFor } from './repair/account-for-calls.ts'
import { cancel } from './repair/cancel.ts'
import { catchUp } from './repair/catch-up.ts'
import { adopt, resetCopy } from './repair/database-move.ts'
import { finish } from './repair/finish-by-job.ts'
import { discardMessages, quarantined, redriveMessages } from './repair/quarantine.ts'
import { redrive } from './repair/redrive.ts'
import { resolve } from './repair/resolve.ts'
import { restored } from './repair/restored.ts'
import { retire } from './repair/retire-schedule.ts'
import { signal } from './repair/signal.ts'
import { listSchedules, unschedule } from './repair/stored-schedules.ts'
import { undo } from './repair/undo.ts'
import { resendDeadLetters } from './resend/dead-letters.ts'
import { published } from './resend/list-published-events.ts'
import { resend } from './resend/requeue-published-events.ts'
import { find } from './search/find.ts'
import { listJobs } from './search/list-jobs.ts'
import { money } from './search/money/money.ts'
import { subjects } from './search/subjects.ts'
import { timeline } from './timeline/timeline.ts'

export function createAdminMethods<Tx>(
  engine: Engine<Tx>,
  workers: { notify(): void },
): Omit<LiveAdmin, 'routeCounts'> {
  const { store } = engine
  const relays = { notify: () => store.outbox.notifier.notify() }
  // An empty answer must mean that nothing is there.
  const reading = async <Read>(read: () => Promise<Read>) => {
    await store.moves?.requireAllRows()
    return await read()
  }
  const listing = async <Listed>(list: () => Promise<Listed>) => withReadableErrors(await reading(list), engine.ring)
  const acting = <Result>(name: string, given: readonly unknown[], act: () => Promise<Result>) =>
    asAct(engine.reporter.events, name, given, act)
  const onOperation =
    <Given extends unknown[], Answer>(name: string, act: (engine: Engine<Tx>, ...given: Given) => Promise<Answer>) =>
    async (...given: Given) =>
      waking(workers, await acting(name, given, () => act(engine, ...given)))
  return {
    standstills: (filter) =>
      listing(async () => await withFirstPlaces(engine, await standstillsAndFindings(store, filter))),
    overview: () => reading(() => overview(engine)),
    find: (query) => reading(() => find(engine, query)),
    show: (...given) => listing(() => show(engine, ...given)),
    timeline: (reference) => reading(() => timeline(engine, reference)),
    money: (ids) => reading(() => money(engine, ids)),
    unfinished: (filter) => listing(() => unfinished(engine, filter)),
    refused: (filter) => reading(() => refusedJobs(store, filter)),
    jobs: (filter) => reading(() => listJobs(engine, filter)),
    subjects: (ids) => reading(() => subjects(store, ids)),
    history: (reference) => listing(() => history(engine, reference)),
    evidence: (...given) => reading(() => evidence(engine, ...given)),
    resolve: onOperation('resolve', resolve) as LiveAdmin['resolve'],
    resolveAll: onOperation('resolveAll', (_, ...given) => reading(() => resolveAll(engine, ...given))),
    redrive: onOperation('redrive', redrive) as LiveAdmin['redrive'],
    finish: onOperation('finish', finish) as LiveAdmin['finish'],
    signal: onOperation('signal', signal),
    cancel: onOperation('cancel', cancel) as LiveAdmin['cancel'],
    pause: onOperation('pause', pause),
    resume: onOperation('resume', resume),
    unaccounted: (filter) => reading(() => unaccounted(engine, filter)),
    accountFor: onOperation('accountFor', accountFor) as LiveAdmin['accountFor'],
    accountForAll: (...given) => acting('accountForAll', given, () => reading(() => accountForAll(engine, ...given))),
    compare: (...given) => reading(() => compare(engine, ...given)),
    effectNames: () => reading(() => effectNames(engine)),
    accountForRows: onOperation('accountForRows', accountForRows) as LiveAdmin['accountForRows'],
    quarantined: (filter) => listing(() => quarantined(store, filter)),
    redriveMessages: async (...given) =>
      waking(relays, await acting('redriveMessages', given, () => redriveMessages(engine, ...given))),
    discardMessages: async (...given) =>
      waking(relays, await acting('discardMessages', given, () => discardMessages(engine, ...given))),
    bulk: (act, filter, options) =>
      reading(() => bulk(engine, filter?.of === 'outbox' ? relays : workers, act, filter, options)),
    matching: (...given) => reading(() => matching(engine, ...given)),
    audit: (filter) => reading(() => audit(store, filter)),
    message: (...given) => reading(() => message(engine, ...given)),
    published: (filter) => reading(() => published(engine, filter)),
    resend: (...given) => acting('resend', given, () => reading(() => resend(engine, ...given))),
    resendDeadLetters: (...given) => acting('resendDeadLetters', given, () => resendDeadLetters(engine, ...given)),
    undo: async (...given) => waking(workers, await acting('undo', given, () => undo(engine, ...given))),
    purge: (options) => reading(() => purge(engine, options)),
    retire: (reference) => reading(() => retire(engine, reference)),
    catchUp: (...given) => acting('catchUp', given, () => reading(() => catchUp(engine, ...given))),
    schedules: (filter) => reading(() => listSchedules(engine, filter)),
    unschedule: (...given) => acting('unschedule', given, () => reading(() => unschedule(engine, ...given))),
    erase: (...given) => acting('erase', given, () => reading(() => erase(engine, ...given))),
    adopt: async (options) => waking(relays, await acting('adopt', [options], () => adopt(store, options))),
    resetCopy: (options) => acting('resetCopy', [options], () => resetCopy(store, options)),
    restored: (options) => acting('restored', [options], () => restored(store, options)),
    horizons: async () => await listHorizons(engine),
    processes: async (filter) => await processes(store, filter),
  }
}

/** A repair may have made work due, which should not wait for the next poll. */
function waking<Result>(sleepers: { notify(): void }, result: Result): Result {
  sleepers.notify()
  return result
}
