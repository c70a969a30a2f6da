import { randomUUID } from 'node:crypto'
import { ClientSession, type CommandStartedEvent, type Db } from 'mongodb'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import { EVENTS_MAX, JOBS, LATEST, STEPS } from '../../../../../src/adapters/stores/mongodb/job/documents.ts'
import { JOB_BYTES_MAX } from '../../../../../src/adapters/stores/mongodb/job/update-expressions.ts'
import { endJob } from '../../../../../src/domain/act/end.ts'
import { resolveEffect } from '../../../../../src/domain/act/proof.ts'
import { redriveJob } from '../../../../../src/domain/act/redrive.ts'
import { resolveJob } from '../../../../../src/domain/act/resolve.ts'
import { DAY_MS } from '../../../../../src/shared/time-units.ts'
import type { OpenStore } from '../../../../../tools/conformance/store/harness.ts'
import {
  ACT,
  again,
  effectOf,
  endOf,
  FINAL,
  type JobBench,
  jobOf,
  KIND,
  LEASE_MS,
  recordOf,
  releaseOf,
  stepOf,
  withJobs,
} from '../../../../contracts/store/job/setup.ts'
import { openOn } from '../../../../support/harnesses/mongodb.ts'
import {
  isOfHeartbeat,
  openDatabase,
  ownCollections,
  sharedMongo,
  sharedShards,
  type TestDatabase,
} from '../../../../support/mongodb.ts'

const OPTIONS = { idleTimeoutMs: 30_000 }

describe.skipIf(sharedMongo === undefined).each([
  ['a replica set', sharedMongo],
  ['two shards', sharedShards],
])('jobs on %s', (_, url) => {
  let database: TestDatabase
  beforeAll(async () => {
    database = await openDatabase(url, { monitorCommands: true })
    await mongodb(database.db).migrate()
    await database.db.createCollection('business')
  })
  afterAll(() => database.close())

  function check(claim: string, run: (bench: JobBench, db: Db) => Promise<void>): void {
    const empty = async () => {
      const names = [...(await ownCollections(database.db)), 'business']
      await Promise.all(names.map((name) => database.db.collection(name).deleteMany({})))
    }
    const open = async () => openOn(database.db, empty) as OpenStore<unknown>
    test(claim, () => withJobs({ lacks: () => undefined, open }, (bench) => run(bench, database.db)))
  }

  check(
    'steps that work side by side all commit, although the lease is renewed and other steps are stored',
    async (bench) => {
      const { jobs, opened } = bench
      const lease = await bench.claim()
      const steps = await Promise.all(Array.from({ length: 6 }, () => jobs.openGuarded(lease, OPTIONS)))
      await Promise.all(steps.map(({ tx }) => opened.write(tx, 'booked')))
      expect(await jobs.renew([{ lease, leaseMs: LEASE_MS }])).toEqual(['renewed'])
      const memos = await Promise.all(steps.map((_, n) => jobs.writeStep(lease, stepOf(`memo ${n}`, { type: 'memo' }))))
      const ends = await Promise.all(steps.map((step, n) => step.commit(stepOf(`book ${n}`), [])))
      expect([new Set(memos), new Set(ends)]).toEqual([new Set(['stored']), new Set(['committed'])])
      expect(await opened.count('booked')).toBe(6)
    },
  )

  for (const end of ['commits', 'is rolled back'] as const) {
    check(
      `a takeover waits for a step that has passed the fence, until that ${end}; other jobs go on`,
      async (bench) => {
        const { jobs, opened } = bench
        const lease = await bench.claim()
        const step = await jobs.openGuarded(lease, OPTIONS)
        await opened.write(step.tx, 'booked')
        const held = holdNextCommit()
        const committing = step.commit(stepOf('book'), [])
        const session = await held.reached
        expect(await jobs.renew([{ lease, leaseMs: LEASE_MS }])).toEqual(['renewed'])
        await bench.expire()
        const other = jobOf()
        await jobs.enqueue(other, 0)
        expect(await bench.takeOver(lease.id)).toBe('busy')
        expect((await bench.claimDue(1)).map(({ id }) => id)).toEqual([other.id])
        expect(await resolveJob(jobs, recordOf(jobOf({ id: lease.id }), randomUUID()), FINAL)).toBe('busy')
        if (end === 'is rolled back') await session.abortTransaction()
        held.release()
        await committing
        expect((await bench.claimDue()).map(({ id }) => id)).toEqual([lease.id])
        const kept = end === 'commits' ? 1 : 0
        expect([(await jobs.steps(lease.id)).length, await opened.count('booked')]).toEqual([kept, kept])
      },
    )
  }

  check('the document of a job does not grow with its steps, or with a history beyond its limit', async (bench, db) => {
    const lease = await bench.claim()
    for (const name of ['a', 'b', 'c']) await bench.runStep(lease, name)
    const jobs = db.collection<{ _id: string; job: { committing: string[] } }>(JOBS.name)
    expect((await jobs.findOne({ _id: lease.id }))?.job.committing).toEqual([`${lease.id}/c`])
    const old = { at: new Date(), fence: 1, event: 'released', detail: null }
    await jobs.updateOne({ _id: lease.id }, { $set: { 'job.events': Array(EVENTS_MAX).fill(old) } })
    await bench.jobs.release(lease, releaseOf({ failed: true }))
    const history = await bench.happened(lease.id)
    expect([history.length, history.at(-1)]).toEqual([EVENTS_MAX, 'failed'])
  })

  check('an open transaction that holds jobs stops neither the renewal nor the claim of others', async (bench) => {
    const { jobs, opened } = bench
    const waiting = Array.from({ length: 20 }, () => jobOf())
    for (const job of waiting) await jobs.enqueue(job, 0)
    const [ending, ...running] = [await bench.claim(), await bench.claim(), await bench.claim()]
    const free = jobOf()
    await jobs.enqueue(free, 0)
    const abandoned = opened.transaction(async (tx) => {
      for (const job of waiting) await jobs.replaceIn(tx, again(job), null)
      await endJob(jobs, endOf(recordOf(jobOf({ id: ending.id }), randomUUID()), 'a newer job'), tx)
      const renewals = [ending, ...running].map((lease) => ({ lease, leaseMs: DAY_MS }))
      expect(await jobs.renew(renewals)).toEqual(['locked', 'renewed', 'renewed'])
      const polls = [await bench.claimDue(1), await bench.claimDue(1), await bench.claimDue(1)]
      expect(polls.flat().map(({ id }) => id)).toEqual([free.id])
      throw new Error('abandoned')
    })
    await expect(abandoned).rejects.toThrow(/^abandoned$/)
    expect(await bench.claimDue()).toHaveLength(waiting.length)
    expect((await bench.find(ending.id)).leaseLeftMs).toBeLessThanOrEqual(LEASE_MS)
  })

  check('text that begins with a dollar sign stays text', async (bench) => {
    const { jobs, opened } = bench
    const job = jobOf({ kind: '$kind', scope: '$scope', payload: '$$NOW' })
    await jobs.enqueue(job, 0)
    await jobs.replace({ ...again(job), payload: '$token' }, 0)
    const [due] = (await jobs.claimDue([{ ...KIND, kind: '$kind' }], 1)).claimed
    if (due === undefined) throw new Error('not claimed')
    expect(due).toMatchObject({ kind: '$kind', scope: '$scope', payload: '$token' })
    expect(await bench.runStep(due.lease, '$job.fence')).toBe('committed')
    await jobs.writeStep(due.lease, effectOf('$set', { request: '$request', providerKey: '$key' }, 1))
    await jobs.release(due.lease, releaseOf({ reason: '$state', failed: true }))
    expect((await bench.find(job.id)).reason).toBe('$state')
    expect(await redriveJob(jobs, job.id, { actor: '$actor', reason: '$$ROOT' })).toBe('redriven')
    await resolveEffect(jobs, { providerKey: '$key' }, { state: 'done', result: '$result', resultVersion: 1 }, ACT)
    const steps = await jobs.steps(job.id)
    expect(steps).toMatchObject([
      { name: '$job.fence' },
      { name: '$set', result: '$result', effect: { request: '$request' } },
    ])
    const details = (await jobs.history(job.id)).map(({ detail }) => detail)
    expect(details).toEqual([null, '$state', '$$ROOT', '$set: done'])
    const next = await bench.successor(job.id)
    await jobs.complete(next, recordOf(job, next.token, { outcome: '$outcome' }))
    expect(await opened.store.operations.lookup(job.id)).toMatchObject({ outcome: '$outcome' })
  })

  check('the steps of a job may exceed 16 MB together; one that does so alone is refused by name', async (bench) => {
    const { jobs } = bench
    const lease = await bench.claim()
    const memo = (name: string, megabytes: number) =>
      stepOf(name, { type: 'memo', result: 'x'.repeat(megabytes * 2 ** 20) })
    for (const name of ['a', 'b']) expect(await jobs.writeStep(lease, memo(name, 8.5))).toBe('stored')
    const tooLarge = (what: string) => ({
      code: 'OUTCOME_TOO_LARGE',
      message: expect.stringContaining(what) as unknown,
    })
    await expect(jobs.writeStep(lease, memo('report', 16))).rejects.toMatchObject(tooLarge('Step "report"'))
    const large = 'x'.repeat(JOB_BYTES_MAX + 1)
    await expect(jobs.enqueue(jobOf({ payload: large }), 0)).rejects.toMatchObject(tooLarge('The payload'))
    const outcome = recordOf(jobOf({ id: lease.id }), lease.token, { outcome: large })
    await expect(jobs.complete(lease, outcome)).rejects.toMatchObject(tooLarge('The outcome'))
    expect((await jobs.steps(lease.id)).map(({ name }) => name).sort()).toEqual(['a', 'b'])
  })

  check('a purge removes the steps of a job, and the name of the newest job of its key', async (bench, db) => {
    const { jobs, opened } = bench
    const job = jobOf()
    await jobs.latest(job, 0)
    const [lease] = await bench.claimDue()
    if (lease === undefined) throw new Error('not claimed')
    await bench.runStep(lease, 'book')
    await jobs.complete(lease, recordOf(job, lease.token))
    const counts = () => Promise.all([JOBS, STEPS, LATEST].map(({ name }) => db.collection(name).countDocuments()))
    expect(await counts()).toEqual([1, 1, 1])
    await opened.advance(DAY_MS + 1)
    await opened.store.operations.purge({ graceMs: 0, limit: 10 })
    expect(await counts()).toEqual([0, 0, 0])
  })

  check('polls and lists read neither finished records nor the whole backlog', async (bench, db) => {
    const { jobs } = bench
    const [done, waiting] = [jobOf(), jobOf()]
    await jobs.complete(await bench.claimWithEffect({}, done), recordOf(done, done.token))
    await jobs.enqueue(waiting, DAY_MS)
    for (const [{ name }, id] of [
      [JOBS, done.id],
      [JOBS, waiting.id],
      [STEPS, `${done.id}/charge`],
    ] as const) {
      const collection = db.collection<{ _id: string }>(name)
      const sample = await collection.findOne({ _id: id })
      const operation = () => name === STEPS.name && { operation: randomUUID() }
      const copies = Array.from({ length: 1_000 }, () => ({ ...sample, _id: randomUUID(), ...operation() }))
      await collection.insertMany(copies, { ordered: false })
    }
    const reads: CommandStartedEvent['command'][] = []
    const listen = ({ commandName, command }: CommandStartedEvent) => {
      if (isOfHeartbeat(command)) return
      if (commandName === 'find' || commandName === 'aggregate') reads.push(command)
    }
    database.client.on('commandStarted', listen)
    await jobs.claimDue([KIND, { ...KIND, version: 2 }, { ...KIND, kind: 'other' }], 2)
    await jobs.claimDue([KIND], 2)
    await jobs.overdue()
    await jobs.list({ states: ['processing', 'unknown', 'parked'], limit: 5, after: done.id })
    await jobs.effect({ providerKey: 'none' })
    await jobs.steps(done.id)
    database.client.off('commandStarted', listen)
    expect(reads.length).toBeGreaterThan(7)
    for (const { lsid: _lsid, $db: _db, $clusterTime: _time, readConcern: _concern, ...explain } of reads) {
      const plan = JSON.stringify(await db.command({ explain, verbosity: 'executionStats' }))
      const examined = [...plan.matchAll(/"total(?:Docs|Keys)Examined":(\d+)/g)].map(([, count]) => Number(count))
      expect(examined).not.toEqual([])
      expect(Math.max(...examined), JSON.stringify(explain)).toBeLessThan(250)
    }
  })
})

/** Holds the driver's next COMMIT back, as a frozen process would. */
function holdNextCommit(): { readonly reached: Promise<ClientSession>; release(): void } {
  const { promise: released, resolve: release } = Promise.withResolvers<void>()
  const spy = vi.spyOn(ClientSession.prototype, 'commitTransaction')
  onTestFinished(() => spy.mockRestore())
  const reached = new Promise<ClientSession>((resolve) => {
    spy.mockImplementationOnce(async function (this: ClientSession) {
      resolve(this)
      await released
      await this.commitTransaction()
    })
  })
  return { reached, release }
}
