/** The claims about repeats that hold on every store that records them. */

import { randomUUID } from 'node:crypto'
import { expect } from 'vitest'
import { webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { stripe } from '../../../src/adapters/webhooks/index.ts'
import type { Entries } from '../../../src/admin/timeline/entry.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { repeatEntries } from '../../../src/domain/repeat/timeline-entries.ts'
import type { LiveOnce, Operation } from '../../../src/index.ts'
import { SECRET, stripePost } from '../../support/http/signers.ts'
import { routeOn } from '../process/rows.ts'

export const entriesOf = (once: object, ...ids: string[]): Promise<Entries> =>
  repeatEntries(engineOf('test', once), ids)

/** `part event count` of each entry, sorted. */
export async function countsOf(once: object, ...ids: string[]): Promise<string[]> {
  return (await entriesOf(once, ...ids)).entries.map(({ part, event, count }) => `${part} ${event} ${count}`).sort()
}

export function newOperation(): { operation: { scope: string; key: string; payload: string }; id: string } {
  const operation = { scope: 'MARKER-tenant', key: `MARKER-${randomUUID()}`, payload: 'MARKER-payload' }
  return { operation, id: identify(operation.scope, operation.key).id }
}

const REUSED = { code: 'IDEMPOTENCY_KEY_REUSED' }

export async function countsEveryRepeat(once: LiveOnce<unknown>, modes: string[] = ['atomic', 'run']): Promise<void> {
  for (const mode of modes) {
    const key = `MARKER-${randomUUID()}`
    const { promise: hasStarted, resolve: started } = Promise.withResolvers<void>()
    const post = routeOn(once, () => Promise.resolve(started()).then(() => busy), { mode, operation: mode })
    const busy: Promise<Response> = hasStarted.then(() => post(key))
    const statuses = [(await post(key)).status, (await busy).status]
    for (const body of [undefined, 'other', undefined, undefined, 'other'])
      statuses.push((await post(key, body)).status)
    expect(statuses).toEqual([201, 409, 201, 422, 201, 201, 422])
    const { id } = identify(['MARKER-tenant', mode], key)
    expect((await entriesOf(once, id)).entries.map(({ text }) => text.replace(/\d{4}-\S+Z/, 'TIME'))).toEqual(
      expect.arrayContaining([
        'The request came once more while another attempt was running, and did not run.',
        'The request came 3 more times and got the stored response. The last was at TIME.',
        'The request came 2 more times with another payload, and was refused. The last was at TIME.',
      ]),
    )
  }

  for (const name of ['transaction', 'run'] as const) {
    const call = (operation: Operation, work: () => number) => once[name](operation, work)
    const { operation, id } = newOperation()
    await call(operation, () => 1)
    expect(await countsOf(once, id)).toEqual([])
    await call(operation, () => 1)
    expect(await countsOf(once, id)).toEqual(['run repeated 1'])
    await call(operation, () => 1)
    await expect(call({ ...operation, payload: 2 }, () => 1)).rejects.toMatchObject(REUSED)
    expect(await countsOf(once, id)).toEqual(['run mismatch 1', 'run repeated 2'])
  }

  const kind = once.define('pay', { handler() {} })
  const job = newOperation()
  const outer = newOperation()
  await kind.start(job.operation)
  await kind.start(job.operation)
  const reuse = () => kind.start({ ...job.operation, payload: 'other' })
  await expect(once.transaction(outer.operation, reuse)).rejects.toMatchObject(REUSED)
  await kind.start({ ...job.operation, payload: 'newer' }, { whenExists: 'replace' })
  expect(await countsOf(once, job.id)).toEqual(['job mismatch 1', 'job repeated 1', 'job replaced 1'])
  expect(await countsOf(once, outer.id)).toEqual([])

  const hook = webhook(once, { from: stripe({ secrets: [SECRET] }) }, () => {})
  for (let sent = 0; sent < 3; sent++) {
    await hook(new Request('http://127.0.0.1/hook', { method: 'POST', ...stripePost({ id: 'evt_MARKER' }) }))
  }
  expect(await countsOf(once, identify('webhook:stripe', 'evt_MARKER').id)).toEqual(['request repeated 2'])

  const inbox = once.inbox({ name: 'mail', handle() {} })
  for (const body of ['1', '1', '1', '2']) await inbox.receive({ id: 'MARKER message', type: 'paid', body })
  expect(
    (await entriesOf(once, 'MARKER message')).entries.toSorted((a, b) => a.event.localeCompare(b.event)),
  ).toMatchObject([
    { part: 'delivery', event: 'mismatch', count: 1 },
    {
      event: 'repeated',
      id: 'MARKER message',
      name: 'mail',
      text: expect.stringMatching(/^The consumer "mail" got the message 2 more times and skipped it as a duplicate\./),
    },
  ])
}

/** @param advance - Moves the store's instants into the past. */
export async function purgesOldCounts(
  once: LiveOnce<unknown>,
  advance: (ms: number) => Promise<unknown>,
): Promise<void> {
  const { repeats } = engineOf('test', once)
  const [old, young] = [randomUUID(), randomUUID()]
  for (const ids of [[old, young], [young]]) {
    for (const id of ids) repeats.add(id, 'run', 'repeated')
    await repeats.flush()
    await advance(20 * 86_400_000)
  }
  await once.admin.purge({ batchRows: 1, restMs: 0 })
  expect((await entriesOf(once, old, young)).entries).toMatchObject([{ id: young, count: 2 }])
}
