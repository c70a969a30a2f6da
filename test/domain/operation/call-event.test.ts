/** The events of transactions, runs, steps, effects, chunks, runners and acts. */
import { describe, expect, onTestFinished, test } from 'vitest'
import { deliver } from '../../../src/adapters/runners/delivery/deliver.ts'
import { countLoss } from '../../../src/adapters/runners/delivery/lost-connections.ts'
import { guarded } from '../../../src/adapters/runners/delivery/options.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { createOnce, found, type LiveOp, OnceError, rejected, stillUnknown } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'
import { stores } from '../../support/harnesses/stores.ts'
import { heard } from '../../support/heard.ts'
import { Latch } from '../../support/http/latch.ts'

const MARKER = 'zebra'
const ACT = { actor: MARKER, reason: MARKER }
const named = (key: string, payload: unknown = MARKER) => ({
  scope: [MARKER, 'orders'],
  key: `${MARKER}-${key}`,
  payload,
})
const idOf = (key: string) => identify(named(key).scope, named(key).key).id
const ignore = () => {}
const failing = (members?: object) => (): never => {
  throw Object.assign(new RangeError(MARKER), members)
}

describe.each(Object.entries(stores()))('on %s', (_name, harness) => {
  async function setUp(identifies = false) {
    const opened = await harness.open()
    const once = createOnce({ store: opened.store, quiet: true, identify: identifies })
    const seen = heard(once)
    onTestFinished(async () => {
      await opened.close()
      expect(seen.open).toBe(0)
      if (!identifies) expect(JSON.stringify(seen.events)).not.toContain(MARKER)
    })
    return { opened, once, seen }
  }

  test.each(['transaction', 'run'] as const)('each call of once.%s gives one event with its result', async (part) => {
    const { opened, once, seen } = await setUp()
    const call = (operation: ReturnType<typeof named>, work: () => unknown) => {
      // A transaction has its key from its first statement on.
      const writing = ({ tx }: { readonly tx: unknown }) => opened.write(tx, 'order').then(work)
      return (
        part === 'run' ? once.run(operation, work as () => null) : once.transaction(operation, writing as never)
      ).catch(ignore)
    }
    const latch = new Latch()
    const first = call(named('a'), () => latch.wait())
    await latch.reached
    await call(named('a'), () => null)
    latch.open()
    await first
    await call(named('a'), () => null)
    await call(named('a', 'other'), () => null)
    await call(named('b'), () => rejected(MARKER))
    await call(named('b'), () => null)
    await call(named('c'), failing())
    await call(named('\n'), () => null)
    expect(seen.take()).toEqual(
      [
        'busy % OPERATION_IN_PROGRESS',
        'succeeded %',
        'replayed %',
        'mismatch % IDEMPOTENCY_KEY_REUSED',
        'rejected %',
        'replayed %',
        'failed % RangeError',
        'invalid % IDEMPOTENCY_KEY_INVALID',
      ].map((line) => `${part}.${line.replace('%', part)}`),
    )
    expect(seen.events.map(({ id }) => id)).toEqual([...'aaaabbc'.split('').map(idOf), undefined])
    expect(seen.events.every(({ durationMs = -1 }) => durationMs >= 0)).toBe(true)
  })

  test('a mismatch of another key inside the work is a failure of the call around it', async () => {
    const { once, seen } = await setUp()
    const mail = once.define('mail', { handler: (_op, _to: unknown) => null })
    await mail.run(named('mail'))
    await once.transaction(named('a'), () => mail.start(named('mail', 'other'))).catch(ignore)
    await once.run(named('b'), () => mail.run(named('mail', 'other'))).catch(ignore)
    expect(seen.take()).toEqual([
      'job.succeeded mail',
      'run.succeeded mail',
      'transaction.failed transaction IDEMPOTENCY_KEY_REUSED',
      'run.mismatch mail IDEMPOTENCY_KEY_REUSED',
      'run.failed run IDEMPOTENCY_KEY_REUSED',
    ])
  })

  const withStatement = harness.lacks?.('statement') === undefined ? ['once.statement'] : []
  test.for(withStatement)('%s gives one event for each call', async () => {
    const { opened, once, seen } = await setUp()
    for (const payload of [1, 1, 2])
      await once.statement(named('a', payload), opened.writeStatement(MARKER)).catch(ignore)
    expect(seen.take()).toEqual([
      'transaction.succeeded statement',
      'transaction.replayed statement',
      'transaction.mismatch statement IDEMPOTENCY_KEY_REUSED',
    ])
  })

  test('claim and succeed of once.in give one event together', async () => {
    const { opened, once, seen } = await setUp()
    for (const payload of [1, 1, 2]) {
      await opened.transaction(async (tx) => {
        const answer = await once.in(tx).claim(named('a', payload))
        if (answer.kind === 'claimed') await once.in(tx).succeed(answer.claim, MARKER)
      })
    }
    expect(seen.take()).toEqual([
      'transaction.succeeded in',
      'transaction.replayed in',
      'transaction.mismatch in IDEMPOTENCY_KEY_REUSED',
    ])
    expect(new Set(seen.events.map(({ id }) => id))).toEqual(new Set([idOf('a')]))
  })

  test('only a claim after an ended lease is a takeover, in any order of crashes and failures', async () => {
    const { opened, once, seen } = await setUp()
    const takeovers = () => seen.events.filter(({ event }) => event === 'run.takenOver')
    const fail = () => once.run(named('a'), failing()).catch(ignore)
    const crash = async () => await once.run(named('a'), () => opened.advance(60_000)).catch(ignore)
    for (const attempt of [fail, fail, crash, fail, fail, crash, crash]) await attempt()
    await once.run(named('a'), () => eventually('three takeovers', () => takeovers().length >= 3))
    await once.admin.history({ id: idOf('a') })
    expect(takeovers()).toMatchObject(Array.from({ length: 3 }, () => ({ name: 'run', id: idOf('a') })))
  })

  test('a takeover by kind.run is counted once', async () => {
    const { opened, once, seen } = await setUp()
    let attempts = 0
    const mail = once.define('mail', { handler: async () => (attempts++ === 0 ? await opened.advance(60_000) : null) })
    await mail.run(named('a')).catch(ignore)
    await mail.run(named('a'))
    expect(seen.take().filter((line) => line.includes('takenOver'))).toEqual(['job.takenOver mail'])
  })

  test('steps and calls run inside their spans, and a stored step has no event', async () => {
    const { once, seen } = await setUp()
    const spans: unknown[] = []
    const note = () => spans.push(seen.spans())
    const handler = (end: () => null) => async (op: LiveOp<unknown>) => {
      await op.memo('price', note)
      await op.effect('charge', { request: MARKER, delivery: 'at-most-once', call: note })
      await op.transaction('book', () => (note() > 0 ? end() : null))
    }
    await once.run(named('a'), handler(failing({ code: '23505' }))).catch(ignore)
    await once.run(
      named('a'),
      handler(() => null),
    )
    await once.transaction(named('b'), note)
    expect(seen.take()).toEqual([
      'step.succeeded price',
      'effect.succeeded charge',
      'step.failed book 23505',
      'run.failed run 23505',
      'step.succeeded book',
      'run.succeeded run',
      'transaction.succeeded transaction',
    ])
    expect(spans).toEqual([
      'run run > step price',
      'run run > effect charge',
      'run run > step book',
      'run run > step book',
      'transaction transaction',
    ])
  })

  test('each call to a provider and each reconcile gives one event, and the wait for a proof begins once', async () => {
    const { once, seen } = await setUp()
    const run = (key: string, effect: object) =>
      once
        .run(named(key), (op) =>
          op.effect('charge', { request: MARKER, delivery: 'at-most-once', patienceMs: 0, call: failing(), ...effect }),
        )
        .catch(ignore)
    await run('refused', { classify: () => 'refused' })
    await run('busy', { classify: () => 'transient' })
    expect(seen.take()).toEqual([
      'effect.refused charge refused',
      'run.rejected run',
      'effect.failed charge transient',
      'run.failed run RangeError',
    ])
    await run('lost', {})
    await run('lost', {})
    expect(seen.take()).toEqual([
      'effect.inDoubt charge ambiguous',
      'effect.unknown charge no-reconcile',
      'run.unresolved run OUTCOME_UNKNOWN',
      'run.unresolved run OUTCOME_UNKNOWN',
    ])
    for (const reconcile of [failing(), stillUnknown, () => found(seen.spans())])
      await run('asked', { delivery: 'reconciled', settleAfterMs: 1_000, reconcile })
    expect(seen.take().filter((line) => line.startsWith('effect'))).toEqual([
      'effect.inDoubt charge ambiguous',
      'effect.inDoubt charge reconcile-failed',
      'effect.unknown charge no-proof',
      'effect.inDoubt charge reconcile-stillUnknown',
      'effect.succeeded charge reconcile-found',
    ])
    expect(await run('asked', {})).toMatchObject({ value: 'run run > effect charge' })
  })

  test('an act gives one event with its answer, and a dry run none', async () => {
    const { once, seen } = await setUp()
    const charge = { request: null, delivery: 'at-most-once', call: failing() } as const
    await once.run(named('a'), (op) => op.effect('charge', charge)).catch(ignore)
    seen.take()
    const { scope, key } = named('a')
    await once.admin.cancel({ scope, key }, { ...ACT, dryRun: true })
    await once.admin.resolve({ scope, key, effect: 'charge' }, found(MARKER), ACT)
    expect(seen.events.at(-1)).toMatchObject({ id: idOf('a'), count: 1 })
    await once.admin.redrive({ id: idOf('b') }, ACT)
    await once.admin.redrive({ id: MARKER }, ACT).catch(ignore)
    await once.admin.erase({ scope: MARKER }, ACT)
    expect(seen.take()).toEqual([
      'act.done resolve resolved',
      'act.refused redrive notFound',
      'act.failed redrive TypeError',
      'act.done erase',
    ])
  })

  test('a chunk is not also counted as a transaction', async () => {
    const { once, seen } = await setUp()
    const stream = { scope: MARKER, name: MARKER }
    expect(await once.chunk(stream, () => seen.spans())).toMatchObject({ position: 'chunk chunk' })
    await once.chunk(stream, () => undefined)
    await once.chunk(stream, failing()).catch(ignore)
    expect(seen.take()).toEqual(['chunk.succeeded chunk', 'chunk.empty chunk', 'chunk.failed chunk RangeError'])
  })

  test("a runner's delivery is named by its queue, and the count of its lost connections has no event", async () => {
    const { once, seen } = await setUp()
    const facts = { own: [], nameOf: () => 'A job', queueOf: () => 'mails', dataOf: () => MARKER, leaseMaxMs: 60_000 }
    for (const mode of ['atomic', 'atomic', 'run'] as const) {
      const options = guarded('test', { scope: MARKER, key: () => `${MARKER}-${mode}`, mode }, facts)
      await deliver(once, options, () => null, {}, { waitMs: 0 })
    }
    await countLoss(once, named('a'), new OnceError('STORE_UNAVAILABLE', 'lost'), new AbortController().signal)
    expect(seen.take()).toEqual(['transaction.succeeded mails', 'transaction.replayed mails', 'run.succeeded mails'])
  })

  test('with identify, the events of an operation have its key and scope', async () => {
    const { once, seen } = await setUp(true)
    const { scope, key } = named('a')
    await once.run(named('a'), async (op) => {
      await op.memo('price', () => 1)
      await op.effect('charge', { request: null, delivery: 'at-most-once', call: () => 1 })
    })
    await once.admin.redrive({ scope, key }, ACT)
    await once.chunk({ scope, name: key }, () => 1)
    expect(seen.events.map(({ identity }) => identity)).toEqual(Array.from({ length: 5 }, () => ({ scope, key })))
  })
})
