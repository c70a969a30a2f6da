/** The failures that the command prints while a drill runs. */
import { expect, test } from 'vitest'
import { Stories } from '../../../tools/cli/drill/stories.ts'
import type { ResultCollector } from '../../../tools/drill/run/collect-results.ts'
import { begun, found, ran } from './results.ts'

const taken = (stories: Stories, tally: ResultCollector) =>
  stories.take(tally.result(), tally.running).map((story) => story.split('\n', 1)[0])

test('stories: a failure waits for a more everyday window that is running, and their cause is printed once', () => {
  const [stories, tally] = [new Stories('.'), begun()]
  tally.begin(found('again'))
  tally.add([ran('at-once', { verdict: 'DUPLICATE' })])
  expect(taken(stories, tally)).toEqual([])
  tally.add([ran('again', { verdict: 'DUPLICATE' })])
  expect(taken(stories, tally)).toEqual(['DUPLICATE: delivered again'])
  expect(taken(stories, tally)).toEqual([])
})

test('stories: a failure that waits is printed when the drill ends', () => {
  const [stories, tally] = [new Stories('.'), begun()]
  tally.begin(found('again'))
  tally.add([ran('at-once', { verdict: 'DUPLICATE' })])
  tally.end('interrupted')
  expect(taken(stories, tally)).toEqual(['DUPLICATE: delivered three times at once'])
})

test('stories: windows that are not reached are printed once', () => {
  const [stories, tally] = [new Stories('.'), begun()]
  tally.add([ran('again', { reached: false }), ran('at-once', { reached: false })])
  expect(taken(stories, tally)).toEqual(['NOT REACHED: delivered again'])
})
