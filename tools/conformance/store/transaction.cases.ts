/**
 * The guarded transaction: the same cases for every kind. `operationCases`, `inboxCases` and `jobCases` include them.
 *
 * @module
 */

import assert from 'node:assert/strict'
import type { OutboxRow } from '../../../src/contracts/store/outbox/outbox-store.ts'
import { endByVerdict } from '../../../src/domain/transaction/early-end.ts'
import { pause } from '../../../src/shared/waiting.ts'
import type { OpenStore } from './harness.ts'
import { rowOf } from './outbox-setup.ts'
import type { StoreCase } from './suite.ts'
import { LEASE_MS, type Subject, type TransactionKind } from './transaction-kinds.ts'

interface Bench extends Subject {
  readonly opened: OpenStore<unknown>
  /** So many messages, or none in the variant without an outbox. */
  readonly messages: (count: number, orderingKey?: string) => readonly OutboxRow[]
  readonly write: (transaction: { readonly tx: unknown }) => Promise<void>
  /** Asserts the number of committed writes, and in the variant with an outbox its rows in order. */
  readonly assertKept: (writes: number, messages: readonly { readonly id: string }[]) => Promise<void>
}

/** The database notices a cut connection a little later. Looks, 10 ms apart. */
const LOOKS_MAX = 500

export function transactionCases(kind: TransactionKind): StoreCase[] {
  const cases = [
    ...variantsOf(
      kind,
      {
        withOutbox: 'writes, record and messages commit together, and the messages keep their order (I6)',
        plain: 'writes and record commit together',
      },
      async (bench) => {
        const messages = bench.messages(20, 'order-1')
        const transaction = await bench.open()
        assert.equal(transaction.isAsked, bench.opened.store.traits?.asksFirst === true)
        await bench.write(transaction)
        assert.equal(transaction.isAsked, true)
        assert.deepEqual(await transaction.ask(), kind.allowed)
        assert.equal(await transaction.commit(bench.record, messages), 'committed')
        await bench.assertKept(1, messages)
        await bench.assertRecord(true)
      },
    ),
    caseOf(kind, 'nothing is visible before the commit', async (bench) => {
      const transaction = await bench.open()
      await bench.write(transaction)
      await bench.assertKept(0, [])
      await bench.assertRecord(false)
      await transaction.rollback()
    }),
    ...variantsOf(
      kind,
      {
        withOutbox: 'a work without statements commits its messages (R09)',
        plain: 'a work without statements or messages commits (R09)',
      },
      async (bench) => {
        const messages = bench.messages(1)
        const subject = await kind.subject(bench.opened.store)
        assert.equal(await (await subject.open()).commit(subject.record, messages), 'committed')
        await bench.assertKept(0, messages)
        await subject.assertRecord(true)
      },
    ),
    ...(['rollback', 'abort'] as const).map((end) =>
      caseOf(kind, `${end} leaves nothing, and the work can run again`, async (bench) => {
        const first = await bench.open()
        await bench.write(first)
        if (end === 'rollback') assert.equal(await first.rollback(), 'rolledBack')
        else first.abort(new Error('out of time'))
        await bench.assertKept(0, [])
        await bench.assertRecord(false)
        let second = await bench.open()
        for (let looks = 0; endByVerdict(await second.ask()) !== undefined; looks += 1) {
          await second.rollback()
          assert(end === 'abort' && looks < LOOKS_MAX, 'the first transaction has released its locks')
          await pause(10)
          second = await bench.open()
        }
        await bench.write(second)
        assert.equal(await second.commit(bench.record, []), 'committed')
        await bench.assertKept(1, [])
      }),
    ),
    caseOf(kind, 'it returns the time of the store, and its handle fails after the end (R34)', async (bench) => {
      const transaction = await bench.open()
      assert((await transaction.now()) instanceof Date)
      assert.equal(transaction.isAsked, true)
      assert.equal(await transaction.commit(bench.record, []), 'committed')
      await assert.rejects(bench.write(transaction), { code: 'NOT_A_TRANSACTION' })
      await bench.assertKept(0, [])
    }),
  ]
  const { refusal } = kind
  if (refusal === undefined) return cases
  const refused = variantsOf(
    kind,
    {
      withOutbox: `after ${refusal.after}, the refused commit stores no message`,
      plain: `after ${refusal.after}, the first statement and the commit are refused`,
    },
    async (bench) => {
      if (refusal.after === 'the lease') await bench.opened.advance(LEASE_MS + 1)
      else assert.equal(await (await bench.open()).commit(bench.record, []), 'committed')
      for (const hasStatement of [true, false]) {
        const transaction = await bench.open()
        if (hasStatement) await assert.rejects(bench.write(transaction))
        assert.equal(await transaction.commit(bench.record, bench.messages(1)), endByVerdict(refusal.verdict))
        assert.deepEqual(await transaction.ask(), refusal.verdict)
      }
      await bench.assertKept(0, [])
      await bench.assertRecord(refusal.after === 'a commit')
    },
  )
  const needs = refusal.after === 'the lease' ? 'clock' : undefined
  return [...cases, ...refused.map((each) => ({ ...each, needs }))]
}

/** Two cases, so that a store without an outbox proves the one and skips the other. */
function variantsOf(
  kind: TransactionKind,
  claims: { readonly withOutbox: string; readonly plain: string },
  run: (bench: Bench) => Promise<void>,
): StoreCase[] {
  return [caseOf(kind, claims.withOutbox, run, true), caseOf(kind, claims.plain, run)]
}

function caseOf(
  kind: TransactionKind,
  claim: string,
  run: (bench: Bench) => Promise<void>,
  withOutbox = false,
): StoreCase {
  return {
    name: `${kind.ids}: transaction of ${kind.name}: ${claim}`,
    requires: withOutbox ? ['outbox'] : [],
    async run(harness) {
      const opened = await harness.open()
      try {
        const subject = await kind.subject(opened.store)
        const { outbox, traits } = opened.store
        await run({
          ...subject,
          opened,
          async open() {
            const transaction = await subject.open()
            if (traits?.asksFirst === true) await transaction.ask()
            return transaction
          },
          messages: (count, orderingKey) => Array.from({ length: withOutbox ? count : 0 }, () => rowOf(orderingKey)),
          write: async ({ tx }) => await opened.write(tx, 'work'),
          async assertKept(writes, messages) {
            assert.equal(await opened.count('work'), writes)
            const rows = withOutbox ? (await outbox.read(0, [], 100, 1_000_000)).rows : []
            assert.deepEqual(
              rows.map(({ id }) => id),
              messages.map(({ id }) => id),
            )
          },
        })
      } finally {
        await opened.close()
      }
    },
  }
}
