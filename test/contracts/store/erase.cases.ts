/**
 * The cases for erasing.
 *
 * @module
 */

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import {
  ERASED,
  type ErasedOperations,
  type Eraser,
  type MessagePlace,
  type StoredMessage,
} from '../../../src/contracts/store/admin/eraser.ts'
import type { Act } from '../../../src/contracts/store/admin-act.ts'
import { resolveEffect } from '../../../src/domain/act/proof.ts'
import { isFinished } from '../../../src/domain/operation/is-finished.ts'
import { skip } from '../../../tools/conformance/skip.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { type StoreCase, suite } from '../../../tools/conformance/store/suite.ts'
import { ACT, type JobBench, jobOf, messageOf, present, recordOf, releaseOf, withJobs } from './job/setup.ts'

const ACME = '["acme"]'
const PAID = { state: 'done', result: '"receipt"', resultVersion: 1 } as const

function withEraser(harness: StoreHarness, run: (bench: JobBench, eraser: Eraser) => Promise<void>): Promise<void> {
  return withJobs(harness, async (bench) => {
    const { store } = bench.opened
    assert(store.eraser !== undefined)
    await run(bench, await store.eraser())
  })
}

/** A finished job with one effect and a response. Returns its id. */
async function finished({ claimWithEffect, jobs }: JobBench, scope: string, providerKey = randomUUID()) {
  const job = jobOf({ scope })
  const lease = await claimWithEffect({ providerKey }, job)
  const [{ name } = { name: '' }] = await jobs.steps(job.id)
  await jobs.changeEffect(lease, name, { ...PAID, to: 'done' })
  const response = { response: Uint8Array.of(1, 2), responseRetentionMs: 3_600_000 }
  assert.equal(await jobs.complete(lease, recordOf(job, lease.token, response)), 'stored')
  return job.id
}

/** All batches, of two rows each. */
async function eraseAll(eraser: Eraser, scope: string, act?: Act): Promise<Omit<ErasedOperations, 'after'>> {
  const batches: ErasedOperations[] = []
  do batches.push(await eraser.operations({ scope, limit: 2, after: batches.at(-1)?.after }, act))
  while (batches.at(-1)?.after !== undefined)
  return { erased: batches.reduce((sum, { erased }) => sum + erased, 0), left: batches.flatMap(({ left }) => left) }
}

async function readAll(eraser: Eraser, place: MessagePlace): Promise<StoredMessage[]> {
  const found: StoredMessage[] = []
  let after: string | undefined
  do {
    const page = await eraser.messages(place, { limit: 2, after })
    found.push(...page.messages)
    after = page.after
  } while (after !== undefined)
  return found
}

async function isErased({ opened }: JobBench, id: string): Promise<boolean> {
  const record = present(await opened.store.operations.lookup(id))
  return isFinished(record) && record.outcomeVersion === ERASED
}

const cases: readonly StoreCase[] = [
  {
    name: 'T7, I1: an erased operation has no data, and keeps its key and the states of its calls',
    run: (harness) =>
      withEraser(harness, async (bench, eraser) => {
        const providerKey = randomUUID()
        const id = await finished(bench, ACME, providerKey)
        assert.deepEqual(await eraseAll(eraser, ACME, ACT), { erased: 1, left: [] })
        const record = present(await bench.opened.store.operations.lookup(id))
        assert(isFinished(record))
        const { outcome, outcomeVersion, response, fingerprint } = record
        assert.deepEqual([outcome, outcomeVersion, response, fingerprint.value.length], [null, ERASED, undefined, 0])
        const [step] = await bench.jobs.steps(id)
        const kept = [step?.state, step?.result, step?.effect?.request, step?.effect?.requestHash]
        assert.deepEqual(kept, ['done', null, 'null', ''])
        assert.equal((await bench.jobs.claim(jobOf({ id, scope: ACME }), 1_000)).kind, 'exists')
        assert.equal(await resolveEffect(bench.jobs, { providerKey }, PAID, ACT), 'decided')
        assert.deepEqual(await eraseAll(eraser, ACME, ACT), { erased: 0, left: [] })
        const audited = (await bench.opened.audited()).filter(({ act }) => act === 'operation.erase')
        assert.deepEqual(audited, [{ act: 'operation.erase', subject: ACME, ...ACT }])
      }),
  },
  {
    name: 'T1: erasing takes the scopes that begin with the given parts, in batches, and a dry run changes nothing',
    run: (harness) =>
      withEraser(harness, async (bench, eraser) => {
        const ids: string[] = []
        for (const scope of [ACME, '["acme","a"]', '["acme","b","c"]', '["acme2"]', '["x","acme"]', '["acme,"]']) {
          ids.push(await finished(bench, scope))
        }
        const states = () => Promise.all(ids.map((id) => isErased(bench, id)))
        assert.equal((await eraseAll(eraser, ACME)).erased, 3)
        assert.deepEqual(await states(), [false, false, false, false, false, false])
        assert.equal((await eraser.operations({ scope: '["acme","a"]', id: ids[1], limit: 2 }, ACT)).erased, 1)
        assert.equal((await eraseAll(eraser, ACME, ACT)).erased, 2)
        assert.deepEqual(await states(), [true, true, true, false, false, false])
      }),
  },
  {
    name: 'I13: erasing leaves unfinished operations as they are, and names them',
    run: (harness) =>
      withEraser(harness, async (bench, eraser) => {
        const left = []
        for (const state of ['processing', 'unknown', 'parked'] as const) {
          const lease = await bench.claimWithEffect({}, jobOf({ scope: ACME }))
          await bench.jobs.release(lease, releaseOf({ state }))
          left.push({ id: lease.id, reason: state })
        }
        left.sort((one, other) => (one.id < other.id ? -1 : 1))
        assert.deepEqual(await eraseAll(eraser, ACME, ACT), { erased: 0, left })
        for (const { id } of left) assert.notEqual((await bench.jobs.steps(id))[0]?.effect?.request, 'null')
      }),
  },
  {
    name: 'T1: the search returns the operations with this start of a scope and these ids, in pages, also erased ones',
    run: (harness) =>
      withEraser(harness, async (bench, eraser) => {
        const search = eraser.search ?? skip('the eraser of the store lacks "search"')
        const ids = [await finished(bench, ACME), await finished(bench, '["acme","a"]')]
        await finished(bench, '["acme2"]')
        await eraser.operations({ scope: ACME, id: ids[0], limit: 2 }, ACT)
        const states = new Map<string, readonly boolean[]>()
        let after: string | undefined
        do {
          const page = await search.operations({ scopeStart: '["acme"', limit: 1, after })
          for (const { id, isErased, hasData } of page.found) states.set(id, [isErased, hasData])
          after = page.after
        } while (after !== undefined)
        assert.deepEqual([states.size, ...ids.map((id) => states.get(id))], [2, [true, false], [false, true]])
        const { found } = await search.operations({ scopeStart: '', first: ids[1], last: ids[1], limit: 2 })
        assert.deepEqual(
          found.map(({ id }) => id),
          [ids[1]],
        )
      }),
  },
  {
    name: 'T7: the eraser reads unpublished and published messages in pages, and empties only the given ones',
    requires: ['outbox'],
    run: (harness) =>
      withEraser(harness, async (bench, eraser) => {
        const { outbox } = bench.opened.store
        const rows = Array.from({ length: 6 }, messageOf)
        const ids = rows.map(({ id }) => id)
        const idsIn = async (place: MessagePlace) => (await readAll(eraser, place)).map(({ id }) => id).sort()
        await bench.runStep(await bench.claim(), 'add', rows)
        const acquired = await outbox.acquire(0, randomUUID(), 30_000)
        assert(acquired.kind === 'acquired')
        const seqs = (await outbox.read(0, [], 5, 1_000_000)).rows.map(({ seq }) => seq)
        await outbox.settle(acquired.lease, 30_000, seqs, { history: true, progress: true })
        assert.deepEqual(await idsIn('outbox'), ids.slice(5))
        assert.deepEqual(await idsIn('history'), ids.slice(0, 5).sort())
        const first = (await readAll(eraser, 'history')).filter(({ id }) => id === ids[0])
        assert.equal(await eraser.eraseMessages('history', first, ACT), 1)
        assert.deepEqual(await idsIn('history'), ids.slice(1, 5).sort())
        assert.equal((await bench.opened.audited()).at(-1)?.act, 'history.erase')
      }),
  },
]

/** A store's conformance cases for erasing stored data. */
export const eraseCases: readonly StoreCase[] = suite(['eraser', 'jobs'], cases)
