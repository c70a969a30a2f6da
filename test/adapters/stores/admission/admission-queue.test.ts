import { describe, expect, test } from 'vitest'
import {
  type AdmissionLine,
  AdmissionQueue,
  type InLine,
} from '../../../../src/adapters/stores/admission/admission-queue.ts'

const waiter = (scope: string, line: AdmissionLine = 'request'): InLine => ({ scope, line, refuse() {} })
const users = (length: number) => Array.from({ length }, (_, n) => waiter(`user-${n}`))

function servedOf(waiters: readonly InLine[], then?: (lines: AdmissionQueue<InLine>) => void): InLine[] {
  const lines = new AdmissionQueue(1_000)
  for (const one of waiters) lines.add(one)
  then?.(lines)
  const served: InLine[] = []
  for (let next = lines.first; next !== undefined; next = lines.first) {
    served.push(next)
    lines.take(next)
  }
  return served
}

test('statements and background work do not wait for a crowd of users, and do not stop it', () => {
  const others = () => [waiter('', 'statement'), waiter('', 'background')]
  const lines = servedOf([...users(100), ...others(), ...others()]).map(({ line }) => line)
  expect(lines.slice(0, 6)).toEqual(['statement', 'background', 'request', 'statement', 'background', 'request'])
})

const flood = (length: number) => Array.from({ length }, () => waiter('flood'))

function leave(lines: AdmissionQueue<InLine>): void {
  for (let callers = 0; callers < 3; callers++) lines.callerLeft()
}

describe.for(Object.entries({ users, flood }))('a crowd of %s', ([, crowdOf]) => {
  test('keeps its order while no request has waited in vain', () => {
    const crowd = crowdOf(500)
    expect(servedOf(crowd)).toEqual(crowd)
  })

  test('lets one new request pass for a time-out', () => {
    const [oldest, others] = [crowdOf(1), crowdOf(100)]
    const served = servedOf([...oldest, ...others], (lines) => lines.timedOut(oldest[0] as InLine))
    expect(served).toEqual([others.at(-1), ...others.slice(0, -1)])
  })

  test('lets sixteen pass after three callers have left, and then serves the rest', () => {
    const crowd = crowdOf(100)
    expect(servedOf(crowd, leave)).toEqual([...crowd.slice(-16).reverse(), ...crowd.slice(0, -16)])
  })

  test('keeps its order if every tenth caller leaves', () => {
    const [crowd, lines] = [crowdOf(500), new AdmissionQueue(1_000)]
    for (const one of crowd) lines.add(one)
    for (const [place, one] of crowd.entries()) {
      expect(lines.first).toBe(one)
      lines.take(one)
      if (place % 10 === 0) lines.callerLeft()
    }
  })

  test.each([
    [1, false],
    [2, true],
  ])('with %i time-outs for each served request is a flood: %s; an empty line never is', (timeouts, isFlooded) => {
    const [waiting, lines] = [new Set(crowdOf(1_000)), new AdmissionQueue(1_000)]
    const leaving = (one: InLine | undefined) => {
      waiting.delete(one as InLine)
      return one as InLine
    }
    for (const one of waiting) lines.add(one)
    for (let served = 0; served < 200; served++) {
      for (const one of [...waiting].slice(0, timeouts)) lines.timedOut(leaving(one))
      lines.take(leaving(lines.first))
    }
    expect(lines.isFlooded).toBe(isFlooded)
    for (const one of waiting) lines.timedOut(one)
    expect(lines.isFlooded).toBe(false)
    lines.add(waiter('later'))
    expect(lines.isFlooded).toBe(false)
  })

  test('keeps its order if it is small', () => {
    const crowd = crowdOf(16)
    expect(servedOf(crowd, leave)).toEqual(crowd)
  })
})

test.each([1, 30])('the new requests of a flood do not take the turns of %i other scopes', (count) => {
  const served = servedOf([...users(count), ...flood(200)], leave).slice(0, count + 1)
  expect(served.filter(({ scope }) => scope === 'flood')).toHaveLength(1)
})
