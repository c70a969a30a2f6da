/** How the client follows the event stream of a status URL. */
import { expect, onTestFinished, test } from 'vitest'
import { createOperation, type OperationOptions, retryBudget } from '../../src/client/index.ts'
import { answer, jumpingClock, repeatable, type Step, scripted } from './scripted.ts'

const OPEN = 'retry: 250\n\n'
const RESUMED = `: resumed\n${OPEN}`
const END = 'id: end\nevent: end\ndata: {}\n\n'
const output = (id: number, value: string, step = 'model') =>
  `id: ${id}\nevent: output\ndata: ${JSON.stringify({ step, value })}\n\n`
const events =
  (text: string, headers: Record<string, string> = {}): Step =>
  (response) =>
    void response.writeHead(200, { 'content-type': 'text/event-stream', ...headers }).end(text)
const failure = events('retry: 5000\n\n', { 'idempotency-refusal': 'STORE_UNAVAILABLE' })
const completed = answer(200, { operation_ref: 'r-1', state: 'completed', result: 'whole' })

async function follow(steps: readonly Step[], options: Partial<OperationOptions> = {}) {
  const clock = jumpingClock()
  const accepted = answer(202, { operation_ref: 'r-1', state: 'in-progress' }, { location: '/jobs/r-1?sign=a%20b' })
  const server = await scripted([accepted, ...steps], clock)
  onTestFinished(() => server.close())
  const shown: string[] = []
  const onOutput = (values: readonly unknown[]) => void shown.push(values.join(''))
  const result = await createOperation({ url: `${server.url}/answers`, onOutput, ...repeatable(clock), ...options })()
  return { result, shown, asked: server.arrived.slice(1) }
}

test('the client resumes by the query, which attemptHeaders sees, and keeps its values over a failure', async () => {
  const steps = [events(OPEN + output(7, 'a')), failure, events(RESUMED + output(8, 'b') + END), completed]
  const { shown, asked } = await follow(steps, { attemptHeaders: ({ url }) => ({ 'x-signed': url }) })
  expect(shown).toEqual(['a', 'ab'])
  expect(asked.map(({ path }) => path.replace('/jobs/r-1?sign=a%20b', ''))).toEqual([
    '',
    '&lastEventId=7',
    '&lastEventId=7',
    '',
  ])
  expect(
    asked.filter(({ headers, path }) => 'last-event-id' in headers || !headers['x-signed']?.endsWith(path)),
  ).toEqual([])
})

test.for([
  ['all values', [output(1, 'a') + output(2, 'b') + output(3, 'c')], ['ab', 'abc']],
  ['a part, and then all values', [output(1, 'a'), output(1, 'a') + output(2, 'b') + output(3, 'c')], ['ab', 'abc']],
  ['only the values of a repeated step', [output(4, 'A')], ['ab', 'A']],
  ['no value, because all are taken back', [''], ['ab', '']],
] as const)('no value shows twice if a server ignores the query and sends %s', async ([, texts, expected]) => {
  const again = texts.map((text, at) => events(OPEN + text + (at === texts.length - 1 ? END : '')))
  const { shown, result } = await follow([events(OPEN + output(1, 'a') + output(2, 'b')), ...again, completed])
  expect([shown, result.state]).toEqual([expected, 'completed'])
})

test('the client waits for the retry of a failed stream, ends at its deadline, and says what it saw', async () => {
  const { result, asked } = await follow(Array<Step>(9).fill(failure), { deadlineMs: 15_000 })
  const last = { kind: 'answer', status: 200, problem: { code: 'STORE_UNAVAILABLE' } }
  expect(result).toMatchObject({ state: 'gaveUp', reason: 'deadline', last })
  expect(asked.map(({ at }) => at - (asked[0]?.at ?? 0))).toEqual([0, 5_500, 11_000])
})

test('a failed stream costs retry budget, and the stream of a silent job does not', async () => {
  const ending = [events(END), completed]
  const failed = await follow([failure, ...ending], { budget: retryBudget({ tokens: 0 }) })
  const silent = await follow([events(OPEN), events(OPEN), ...ending], { budget: retryBudget({ tokens: 0 }) })
  expect([failed.result, silent.result]).toMatchObject([{ reason: 'budget' }, { state: 'completed' }])
})
