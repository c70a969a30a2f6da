/** Statements of different connections do not overlap, so each change is credited to the statement that made it. */
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Turns } from '../../../scripts/windows/turns.ts'
import type { Step } from '../../../tools/drill/wire/codec.ts'

const connection = Symbol('work')
const insert: Step = { kind: 'sql', label: 'insert', connection }
const commit: Step = { kind: 'sql', label: 'COMMIT', connection }
const poll: Step = { kind: 'sql', label: 'poll', connection: Symbol('poller') }

test('a poll waits until the whole batch of another connection is answered', async () => {
  const turns = new Turns(3_600_000)
  await turns.enter(insert)
  const polling = turns.enter(poll).then(() => 'sent')
  await turns.enter(commit)
  turns.leave(insert)
  expect(await Promise.race([polling, setImmediate('held')])).toBe('held')
  turns.leave(commit)
  expect(await polling).toBe('sent')
  turns.leave(poll)
})

test('a statement that waits for a lock does not hold back the COMMIT that releases it', async () => {
  const turns = new Turns(1)
  await turns.enter(poll)
  await expect(turns.enter(commit)).resolves.toBeUndefined()
})
