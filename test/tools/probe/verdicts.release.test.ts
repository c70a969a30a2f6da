/** Each service with the verdicts that its code predicts. A probe mostly waits, so all run at the same time. */
import { execFile, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, inject, test, vi } from 'vitest'
import { command } from '../../support/built.ts'
import { installedForHeavy } from '../../support/services/heavy.ts'
import { COUNT, FIXED, findings, ORDERS, stage, WITH_ID } from './stage.ts'

vi.setConfig({ maxConcurrency: 6 })

const PYTHON = '/usr/bin/python3'
const GO_PATH = '/usr/share/gocode'
const hasPython = installedForHeavy('python3-psycopg2', spawnSync(PYTHON, ['-c', 'import psycopg2']).status === 0)
const hasGo =
  installedForHeavy('golang-go', spawnSync('go', ['version']).status === 0) &&
  installedForHeavy('golang-github-lib-pq-dev', existsSync(`${GO_PATH}/src/github.com/lib/pq`))

const UNIQUE = ['--count', 'select count(*) from unique_orders']
const BALANCE = ['--count', 'select cents from accounts']
const CONFIRMED = ['--count', "select count(*) from steps where state = 'confirmed'"]
const CUT = ['--only', 'cut', '--wait', '1']

interface Case {
  readonly claim: string
  readonly path: string
  readonly words: readonly string[]
  readonly env?: Record<string, string>
  readonly found: Record<string, string>
  readonly advice?: string
  /** Of the last test. */
  readonly answers?: RegExp
}

// biome-ignore format: one case for each line
const CASES: readonly Case[] = [
  { claim: 'a 409 that lasts after a hang-up is stuck in any words, also without the test twice', path: '/on-finish', words: [...FIXED, ...COUNT, '--only', 'lost-answer', '--wait', '1'], found: { 'lost-answer': 'STUCK' }, advice: 'also if the client has hung up', answers: /^lost 201 lost( 409)+$/ },
  { claim: 'a 202 that lasts after a hang-up is stuck if the usual answer is another', path: '/on-finish-202', words: [...FIXED, ...COUNT, '--only', 'lost-answer', '--wait', '1'], found: { 'lost-answer': 'STUCK' }, answers: /^lost 201 lost( 202)+$/ },
  { claim: 'the 409 of a duplicate for an error of the database is stuck, and is not sent again', path: '/all-exist', words: [...WITH_ID, ...UNIQUE, ...CUT], found: { cut: 'STUCK' }, advice: 'answer 5xx', answers: /^409$/ },
  { claim: 'a row that stays pending after its second write was cut is lost', path: '/pending', words: [...FIXED, ...CONFIRMED, ...CUT], found: { cut: 'LOST' }, advice: 'let a repeat finish a row', answers: /^500 201 500 201$/ },
  { claim: 'the third write to a table is cut too', path: '/third-write', words: [...FIXED, ...CONFIRMED, ...CUT], found: { cut: 'LOST' }, answers: /^500 201 500 201 500 201$/ },
  { claim: 'a repeat that finishes a pending row passes', path: '/resumes', words: [...FIXED, ...CONFIRMED, ...CUT], found: {} },
  { claim: 'a 400 for an error of the database is stuck, and is not sent again', path: '/blames-client', words: [...FIXED, ...COUNT, ...CUT], found: { cut: 'STUCK' }, advice: 'answer 5xx', answers: /^400$/ },
  { claim: 'a 400 for the repeat of a key differs', path: '/refuses-repeat', words: [...FIXED, ...COUNT, '--only', 'twice'], found: { twice: 'DIFFERENT' }, advice: 'a repeat got 400' },
  { claim: 'a 422 for a ref that exists is noted', path: '/refuses-ref', words: [...WITH_ID, ...UNIQUE, '--only', 'twice'], found: { twice: 'note' }, advice: 'a repeat got 422' },
  { claim: 'a right service passes although every third request fails', path: '/keyed', words: [...FIXED, ...COUNT], env: { OUTAGE: '3' }, found: {} },
  { claim: 'a 502 after every second handler hides no accepted body', path: '/no-hash', words: [...FIXED, ...COUNT, '--only', 'twice,other-body'], env: { OUTAGE: '2', LATE: '1' }, found: { 'other-body': 'ACCEPTED' } },
  { claim: 'a request that fails before its write is cut in the next try', path: '/key-first', words: [...FIXED, ...COUNT, ...CUT], env: { OUTAGE: '4' }, found: { cut: 'LOST' } },
  { claim: "an effect that the service's own error has lost is reported, although the next try passes", path: '/provider', words: [...FIXED, ...COUNT, '--only', 'twice'], found: { twice: 'LOST' }, answers: /^502 201 201$/ },
  { claim: 'a race in spite of a primary key is blamed on the read', path: '/reads-first', words: [...FIXED, ...COUNT, '--only', 'at-once'], found: { 'at-once': 'DUPLICATE' }, advice: 'not a read before it' },
  { claim: 'a lease that outlasts the wait without Retry-After is undecided', path: '/lease', words: [...FIXED, ...COUNT, '--only', 'cut'], env: { LEASE: '60', SILENT: '1' }, found: { cut: 'undecided' }, advice: '--wait 90' },
  { claim: 'a claim without a time cannot expire, and is stuck without --wait', path: '/claim', words: [...FIXED, ...COUNT, '--only', 'cut'], found: { cut: 'STUCK' } },
  { claim: 'a missing effect whose row has a lease is undecided', path: '/inbox', words: [...WITH_ID, ...COUNT, '--only', 'cut'], found: { cut: 'undecided' }, advice: '--wait 90' },
  { claim: 'a lease that answers 202 is waited for', path: '/lease', words: [...FIXED, ...COUNT, '--only', 'cut', '--wait', '5'], env: { BUSY: '202', SILENT: '1', LEASE: '1' }, found: {} },
  { claim: 'a driver that repeats a statement does not hide a lost effect', path: '/key-first', words: [...FIXED, ...COUNT, ...CUT], found: { cut: 'LOST' } },
  { claim: 'the statement that releases a claim after the cut is not cut', path: '/releases', words: [...FIXED, ...COUNT, ...CUT], found: {} },
  { claim: 'an error that is stored with the key is stuck', path: '/keeps-error', words: [...FIXED, ...COUNT, ...CUT], found: { cut: 'STUCK' }, advice: 'store no error' },
  { claim: 'a 200 with errors is no success in GraphQL', path: '/graphql', words: ['-d', '{"query":"mutation","variables":{"cents":5}}', ...COUNT, '--only', 'other-body,cut'], found: {} },
  { claim: 'a 200 that says "not ok" refuses another body', path: '/not-ok', words: [...FIXED, ...COUNT, '--only', 'other-body'], found: {} },
  { claim: 'a key in one transaction passes with a fixed body', path: '/keyed', words: [...FIXED, ...COUNT], found: {} },
  { claim: 'a service with one connection passes, with a form', path: '/keyed', words: ['-d', 'ref=a&cents=5', ...COUNT], env: { CONNECTIONS: '1' }, found: {} },
  { claim: 'a unique ref with a final 409 passes with a fixed body', path: '/unique', words: [...FIXED, ...UNIQUE], found: {} },
  { claim: 'a balance that falls by a decimal amount is one effect', path: '/withdraw', words: ['-d', '{"cents":19.99}', ...BALANCE, '--only', 'twice,other-body'], found: {} },
  { claim: 'a webhook owes a repeat no answer and another body no refusal', path: '/webhook', words: [...WITH_ID, ...COUNT, '--only', 'twice,other-body'], found: { 'other-body': 'note' } },
  { claim: 'a lease that outlasts a cut connection is waited for', path: '/lease', words: [...FIXED, ...COUNT, '--only', 'at-once,cut'], env: { BUSY: '503' }, found: {} },
  { claim: 'a lease that is longer than the wait limit is undecided', path: '/lease', words: [...FIXED, ...COUNT, '--only', 'cut'], env: { LEASE: '600' }, found: { cut: 'undecided' }, advice: '--wait 605' },
  { claim: 'effects that a worker makes after the answer are waited for', path: '/queue', words: [...WITH_ID, ...COUNT, '--only', 'twice,cut'], env: { WORKER: '1' }, found: {} },
  { claim: 'a service that dies from the cut is down', path: '/keyed', words: [...FIXED, ...COUNT, ...CUT], env: { FRAGILE: '1' }, found: { cut: 'down' }, advice: 'died when its database connection was cut' },
  { claim: 'a service that runs out of test data fails no test', path: '/five-only', words: [...FIXED, ...COUNT, '--only', 'twice,lost-answer,other-body,cut'], found: { 'other-body': 'not run', cut: 'not run' }, advice: 'refill its test data' },
  { claim: 'without a key every repeat is a duplicate', path: '/plain', words: [...FIXED, ...COUNT], found: { twice: 'DUPLICATE', 'at-once': 'DUPLICATE', 'lost-answer': 'DUPLICATE', 'other-body': 'not run' }, advice: 'runs a repeat again' },
  { claim: 'the race of look-then-insert is found with a fixed body', path: '/orders', words: [...FIXED, ...COUNT, '--only', 'twice,at-once'], found: { 'at-once': 'DUPLICATE' }, advice: 'must be unique' },
  { claim: 'a key without a hash accepts another body', path: '/no-hash', words: [...WITH_ID, ...COUNT, '--only', 'other-body'], found: { 'other-body': 'ACCEPTED' }, advice: 'hash of the body' },
  { claim: 'a member that --key names must refuse another body', path: '/webhook', words: [...FIXED, ...COUNT, '--key', 'ref', '--only', 'other-body'], found: { 'other-body': 'ACCEPTED' } },
  { claim: 'a repeat without the id of the first answer differs', path: '/no-answer', words: [...FIXED, ...COUNT, '--only', 'twice'], found: { twice: 'DIFFERENT' }, advice: '"id"' },
  { claim: 'a 500 for each repeat is stuck', path: '/unhandled', words: [...WITH_ID, ...UNIQUE, '--only', 'twice'], found: { twice: 'STUCK' }, advice: 'every repeat gets 500' },
  { claim: 'a repeat that hangs is stuck', path: '/hangs', words: [...FIXED, ...COUNT, '--only', 'twice', '--wait', '1'], found: { twice: 'STUCK' }, advice: 'no answer' },
  { claim: 'a claim that never expires is stuck', path: '/claim', words: [...FIXED, ...COUNT, ...CUT], found: { cut: 'STUCK' }, advice: 'still got 409' },
  { claim: 'a key that is stored after the effect makes a duplicate', path: '/key-last', words: [...FIXED, ...COUNT, ...CUT], found: { cut: 'DUPLICATE' }, advice: 'one transaction' },
  { claim: 'a key that is stored only for a client that still waits makes a duplicate', path: '/forgets', words: [...FIXED, ...COUNT, '--only', 'lost-answer'], found: { 'lost-answer': 'DUPLICATE' }, advice: 'hangs up' },
  { claim: 'work after the answer is lost', path: '/answer-first', words: [...WITH_ID, ...COUNT, ...CUT], found: { cut: 'LOST' }, advice: 'report success only after the commit' },
  { claim: 'the second of two counts is lost', path: '/halves', words: [...WITH_ID, ...COUNT, ...UNIQUE, ...CUT], found: { cut: 'LOST' }, advice: 'the write to unique_orders' },
]

for (const { claim, path, words, env, found, advice = '', answers = /^/ } of CASES) {
  test.concurrent(`JavaScript: ${claim}`, async (context) => {
    const { start, result } = await stage(context)
    const probed = await result([(await start(ORDERS, env)).origin + path, ...words])
    expect(findings(probed), JSON.stringify(probed)).toEqual(found)
    expect(probed.tests.map((one) => one.advice).join()).toContain(advice)
    expect(probed.tests.at(-1)?.answers.join(' ')).toMatch(answers)
    expect(probed.passed).toBe(Object.values(found).every((verdict) => verdict === 'note'))
    if (env?.['OUTAGE'] !== undefined) expect(probed.varied).toBeUndefined()
  })
}

test.concurrent.for(['/atomic', '/run'])('this package on Express passes: %s', async (path, context) => {
  command()
  const { start, result } = await stage(context)
  const { origin } = await start([process.execPath, 'test/tools/probe/services/guarded.mjs'])
  const probed = await result([origin + path, ...FIXED, ...COUNT])
  expect(findings(probed), JSON.stringify(probed)).toEqual({})
})

test.skipIf(!hasPython).concurrent.for([
  ['/wrong', { 'other-body': 'note', cut: 'LOST' }],
  ['/right', { 'other-body': 'note' }],
] as const)('Python: the webhook %s has the findings %j', async ([path, found], context) => {
  const { start, result } = await stage(context)
  const { origin } = await start([PYTHON, 'test/tools/probe/services/webhook.py'])
  const probed = await result([origin + path, '--data', '{"id":"evt_1","data":{"cents":100}}', ...BALANCE])
  expect(findings(probed), JSON.stringify(probed)).toEqual(found)
})

let compiled: Promise<string> | undefined
async function compileGo(): Promise<string> {
  const program = join(inject('programs'), 'payments')
  const env = { ...process.env, GOPATH: GO_PATH, GO111MODULE: 'off', GOPROXY: 'off', CGO_ENABLED: '0' }
  await promisify(execFile)('go', ['build', '-o', program, 'test/tools/probe/services/payments.go'], { env })
  return program
}

test.skipIf(!hasGo).concurrent.for([
  ['/wrong', { 'at-once': 'DUPLICATE' }, COUNT],
  ['/right', {}, UNIQUE],
] as const)('Go: the payments %s have the findings %j', async ([path, found, count], context) => {
  const { start, result } = await stage(context)
  compiled ??= compileGo()
  const { origin } = await start([await compiled])
  const probed = await result([origin + path, '--data', '{"cents":100}', '--key', 'X-Request-Id', ...count])
  expect(findings(probed), JSON.stringify(probed)).toEqual(found)
})
