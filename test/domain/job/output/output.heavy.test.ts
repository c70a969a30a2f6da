import { describe, expect, test } from 'vitest'
import { onMongo, onPostgres } from '../../../support/books/places.ts'
import { sharedMongo } from '../../../support/mongodb.ts'
import { codeOf, PREVIOUS } from '../../../support/released-code.ts'
import { upgradedDatabase } from '../../../support/upgraded-database.ts'
import { Follower, JOB, model, OutputScene, outputCases } from './output.cases.ts'

describe.skipIf(sharedMongo === undefined)('on MongoDB', () =>
  outputCases(async () => await (await onMongo(sharedMongo))()),
)

test('a process of the last release finishes a job that has output, and the values of the crashed call go', async () => {
  const [release, place] = [await codeOf(PREVIOUS), await (await onPostgres({ open: upgradedDatabase }))()]
  const scene = new OutputScene(place, async (op) => {
    await model(op, () => op.emit('kept'), 'before')
    await model(op, () => (op.emit('half'), new Promise(() => {})))
  })
  const live = await scene.start()
  void scene.attempt()
  await live.has('half')
  await place.advance(120_000)
  const old = release.createOnce({ store: place.connect(release), quiet: true })
  const kind = old.define('answer', {
    async handler(op, _payload: null) {
      await model(op, () => expect.unreachable(), 'before')
      return await model(op, () => 'whole')
    },
  })
  expect(await kind.run(JOB)).toMatchObject({ state: 'succeeded', value: 'whole' })
  expect((await live.ended()).values).toEqual(['kept'])
  expect((await old.admin.show(JOB))?.steps.map(({ name }) => name)).toEqual(
    expect.arrayContaining(['before', 'model']),
  )
})

test('a follower in a process of the last release is told that it lacks merged values, and gets the outcome', async () => {
  const [release, place] = [await codeOf(PREVIOUS), await (await onPostgres({ open: upgradedDatabase }))()]
  const scene = new OutputScene(place, async (op) => {
    for (let at = 0; at < 8; at++) await op.memo(`step-${at}`, () => op.emit(at))
    return 'whole'
  })
  await scene.attempt()
  expect(await scene.storedRows()).toBe(1)
  const old = release.createOnce({ store: place.connect(release), quiet: true })
  const kind = old.define('answer', { handler: (_op, _payload: null) => expect.unreachable() })
  expect((await new Follower(kind.follow(JOB)).ended()).events).toMatchObject([
    { type: 'truncated' },
    { type: 'output', value: 7 },
    { type: 'end', state: 'succeeded', value: 'whole' },
  ])
})
