import { expect, expectTypeOf, test } from 'vitest'
import { createOnce, found, type RedriveAnswer, type ResolveAnswer } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'

const ACT = { actor: 'ann', reason: 'ticket 7' }
const NOBODY = { id: '00000000-0000-4000-8000-000000000000' }

test('only an act that asks for a check has the answer changed in its type', async () => {
  const { admin } = createOnce({ store: memory() })
  const plain = [await admin.resolve(NOBODY, found(1), ACT), await admin.redrive(NOBODY, ACT)] as const
  const checked = await admin.resolve(NOBODY, found(1), { ...ACT, checkEvidence: true })
  expectTypeOf(plain).toEqualTypeOf<readonly [ResolveAnswer | 'againstEvidence', RedriveAnswer]>()
  expectTypeOf(checked).toEqualTypeOf<ResolveAnswer | 'againstEvidence' | 'changed'>()
  // @ts-expect-error A misspelt option would skip the check.
  await admin.resolve(NOBODY, found(1), { ...ACT, checkEvidense: true })
  expect([...plain, checked]).toEqual(['notFound', 'notFound', 'notFound'])
})
