/**
 * Run: plays one schedule from the start until nothing is due, and judges its end.
 *
 * A *moment* is the time after a commit or a call that has changed something, and before the next transaction or call. The start
 * and the worker run in one process, and outside events in a second one, while the first is held at a moment.
 *
 * @module
 */

import { workerOfAllKinds } from '../../src/domain/job/worker/all-kinds.ts'
import { WORK_OPTIONS } from '../../src/domain/job/worker/options.ts'
import { engineOf } from '../../src/domain/operation/engine.ts'
import { schedulesOf } from '../../src/domain/schedule/defined-schedule.ts'
import { exploration } from '../../src/shared/background-checks-allowed.ts'
import { Activities } from './activities.ts'
import { Calls, PAYMENT_FAILS, type Reply } from './calls.ts'
import { withTimers } from './clock.ts'
import { Driver, type World } from './driver.ts'
import { enterWorld } from './enter-world.ts'
import { Findings } from './findings.ts'
import { followJobs } from './followers.ts'
import type { Call } from './network.ts'
import {
  checkServers,
  type ExploreProvider,
  type ExploreProviders,
  type Settings,
  type Settlement,
  serversOf,
} from './options.ts'
import { NOWHERE, type Place } from './place.ts'
import { Process } from './process.ts'
import { replace } from './replace.ts'
import { type Finding, messageOf, NoVerdict, Problem } from './result.ts'
import { Choices, type Schedule } from './schedule.ts'
import { eventsOf, Sender, startsOf } from './senders.ts'
import { Story } from './story.ts'
import { faultText, type Statement } from './transactions.ts'
import { judge } from './verdict.ts'

/** The schedule has an event at a moment at which it is not possible. */
export class NotPossible extends Error {
  declare readonly place?: undefined
}

/** How often the clock may jump before an unfinished job counts as endless. */
const JUMPS_MAX = 100
/** The longest values: the run tells the worker when to look, and the driver notices a stall. */
const POLL_MS = 60_000
const DRAIN_MS = 86_400_000

export class Run {
  readonly story: Story = new Story()
  readonly findings: Findings = new Findings()
  /** Of the step at the last fault, the wait for a missing event, or the statement of a repeated one. */
  place: Place = NOWHERE
  readonly choices: Choices
  readonly activities: Activities
  readonly calls: Calls
  /** The start and the outside events that the application has accepted. */
  readonly accepted: Set<string> = new Set()
  /** The last error response to each of them. */
  readonly refusals: Map<string, string> = new Map()
  readonly leftOut: Set<string> = new Set()
  readonly #settings: Settings
  readonly #world: World
  readonly #driver: Driver
  readonly #starts: readonly Sender[]
  readonly #events: Sender[]
  /** The deeds of the run without faults. */
  readonly #usualDeeds: string | undefined
  #unaccepted: Set<Finding> | undefined
  /** The requests that may come a second time at the next moment. */
  #tapped: Sender[] = []
  #tries = 0
  #isSilent = false
  /** The last expected event, if it has left a job waiting for its time-out. */
  #unheard: { readonly name: string; readonly rejections: number; readonly place: Place } | undefined
  #provider: ExploreProviders | undefined
  #servers: readonly ExploreProvider[] = []
  #main: Process | undefined
  #web: Process | undefined
  #release: 'app' | 'next' = 'app'
  /** The count of attempts at the rollback, until the next release is deployed again. */
  #rolledBackAt: number | undefined
  #hasRolledBack = false
  /** The database's version when it was last read. Undefined: the test's own code has written since, which makes no moment. */
  #version: string | undefined
  #hasChanged = false
  #jumps = 0
  #endAtMs: number = Number.POSITIVE_INFINITY
  #error: unknown
  /** The expected events that could have been put off. */
  readonly #offered = new Set<Sender>()

  constructor(settings: Settings, world: World, schedule: Schedule, usualDeeds?: string) {
    this.#usualDeeds = usualDeeds
    this.#settings = settings
    this.#world = world
    this.choices = new Choices(schedule)
    this.#driver = new Driver(world, async (process) => !(await this.#moment(process)))
    const fail = (problem: NoVerdict) => this.#driver.fail(problem)
    this.activities = new Activities(this.story, this.findings, fail, (settings.customers ?? 1) > 1)
    this.calls = new Calls({
      world,
      story: this.story,
      findings: this.findings,
      settings,
      choose: (faults) => this.#choose(faults),
      settlesLater: (path, settlement) => this.#settlesLater(path, settlement),
    })
    this.#starts = startsOf(settings)
    this.#events = eventsOf(settings)
  }

  /** The findings that `check` has not accepted. */
  get unaccepted(): Set<Finding> {
    return (this.#unaccepted ??= new Set(this.findings.all))
  }

  /** Creates the tables, and saves their first rows. */
  prepare(): Promise<void> {
    return this.#inWorld(async () => {
      const { tables } = this.#settings
      const setUp = (this.#web = this.#newProcess())
      await this.#own(setUp, () => (typeof tables === 'string' ? setUp.pool.query(tables) : tables?.(setUp.pool)))
      const main = (this.#main = await this.#boot())
      const before = main.transactions
      // Only a read: the store may be on a database that is not ours.
      await this.#driver.run(main, 'test', () => main.app.once.admin.unfinished())
      if (main.transactions === before)
        throw new TypeError('explore app must create its store on the `pool` that it gets')
      await this.#own(main, () => main.app.once.migrate())
      await this.#world.database.save()
    })
  }

  /** @throws {Problem} */
  play(): Promise<void> {
    return this.#inWorld(async () => {
      this.#endAtMs = this.#world.clock.nowMs + (this.#settings.forMs ?? Number.POSITIVE_INFINITY)
      this.#main = await this.#boot()
      if (this.#settings.next !== undefined) await this.#apply(this.#choose(['deploy']))
      for (let goesOn = true; goesOn && this.#jumps < JUMPS_MAX;) goesOn = await this.#round()
      this.choices.end()
      await this.#judge()
    })
  }

  async #inWorld(work: () => Promise<void>): Promise<void> {
    const { clock } = this.#world
    const { provider, only } = this.#settings
    const leave = enterWorld(this.#world, {
      printsWarnings: only !== undefined,
      providers: () => this.#servers,
      called: (call) => this.#hold(call),
      fail: (problem) => this.#driver.fail(problem),
    })
    try {
      this.#provider = await clock.real(() => provider?.())
      this.#servers = serversOf(this.#provider)
      if (provider !== undefined) checkServers(this.#servers)
      await work()
    } finally {
      await this.#kill().finally(leave)
      for (const server of this.#servers) await server?.stop?.()
    }
  }

  /** Runs the due work, and then sends an event or moves the clock. @returns false when the run is over. */
  async #round(): Promise<boolean> {
    const { clock, database } = this.#world
    const main = (this.#main ??= await this.#boot())
    // Asked anew each time, because an event can also fail while the worker runs.
    const trying = () => [...this.#starts, ...this.#events].filter(({ state }) => state === 'trying')
    const sender = trying().find(({ dueAtMs }) => dueAtMs <= clock.nowMs)
    if (sender !== undefined) return await this.#send(sender)
    const sinceMs = clock.nowMs
    if (!(await this.#drain(main)) || main.isWorking) return true
    const messagesAtMs = main.listeners.exist ? await database.messagesDueAtMs() : Number.POSITIVE_INFINITY
    if (messagesAtMs <= clock.nowMs) return await this.#deliver(main)

    // The worker has left the jobs that were due before, so it has no handler for them.
    const jobs = (await database.dueJobs()).filter(
      ({ dueAtMs, isLeased, failures }) => dueAtMs > sinceMs && (dueAtMs <= this.#endAtMs || isLeased || failures > 0),
    )
    const nextMs = Math.min(messagesAtMs, ...[...jobs, ...trying()].map(({ dueAtMs }) => dueAtMs))
    const isOver = nextMs === Number.POSITIVE_INFINITY
    // A lease can only be that of a crashed process.
    if (nextMs <= clock.nowMs || jobs.some(({ isLeased }) => isLeased)) return await this.#jump(nextMs)
    if (this.#rolledBackAt !== undefined && this.#rolledBackAt < this.activities.attempts)
      return await this.#deployAgain()
    if (await this.#moment(main)) return true
    if ((isOver || jobs.some(({ waits }) => waits)) && (await this.#sendExpected(isOver))) return true
    if (jobs.some(({ waitsForSignal, dueAtMs }) => waitsForSignal && dueAtMs === nextMs)) this.#noteUnheard()
    if (!isOver) return await this.#jump(nextMs)
    return this.#rolledBackAt !== undefined && (await this.#deployAgain())
  }

  /** Lets the worker run the due jobs. @returns false after a crash. */
  async #drain(main: Process): Promise<boolean> {
    const { once } = main.app
    const kinds = main.app.kinds && [...new Set([...main.app.kinds, ...main.listeners.kinds])]
    const { clock, database } = this.#world
    const isDue = main.isWorking || (await database.dueJobs()).some(({ dueAtMs }) => dueAtMs <= clock.nowMs)
    const ended = await this.#driver.run(main, 'worker', async () => {
      if (!isDue) return
      if (main.worker === undefined && kinds?.length !== 0) {
        const onEvent = (event: object) => void ('error' in event && (this.#error = event.error))
        const options = { concurrency: 1, pollMs: POLL_MS, onEvent }
        main.worker =
          kinds === undefined
            ? workerOfAllKinds(engineOf('explore', once), WORK_OPTIONS.read('explore', options))
            : once.worker({ ...options, kinds })
        await main.worker.start()
      }
      await main.worker?.drain({ timeoutMs: DRAIN_MS })
    })
    if (ended?.status === 'rejected') throw ended.reason
    return ended !== undefined
  }

  /** The driver lets the listeners go on until they hold nothing. Their own `drain` would poll. */
  async #deliver(main: Process): Promise<true> {
    const started = await this.#driver.run(main, 'worker', () => main.listeners.start(main.app.once))
    if (started?.status === 'rejected') {
      const cause: unknown = started.reason
      throw new Problem(`once.listen fails: ${messageOf(cause)}`, { cause, place: main.listeners.place() })
    }
    if (started !== undefined)
      await this.#driver.run(main, 'worker', () => Promise.all(started.value.map((listeners) => listeners.stop())))
    return true
  }

  async #jump(toMs: number): Promise<true> {
    const { clock } = this.#world
    const ms = Math.max(0, toMs - clock.nowMs)
    this.#jumps += 1
    clock.nowMs += ms
    this.story.pass(ms)
    for (const server of this.#servers) await clock.real(() => server.advance?.(ms))
    return true
  }

  // ---- faults

  /** @returns whether a fault has happened, after which the process may be at another moment, or dead. */
  async #moment(process: Process): Promise<boolean> {
    const { database } = this.#world
    if (!process.mayCrash) {
      if (process.held[0]?.isTransaction === true) this.#version = undefined
      return false
    }
    if (!database.isTaken) {
      const version = await database.version()
      this.#hasChanged ||= version !== (this.#version ?? version)
      this.#version = version
    }
    const isSilent = this.#isSilent
    this.#isSilent = (isSilent || this.#hasChanged) && process.runs === 'worker' && process.activities === 0
    if (!this.#hasChanged) return false
    this.#hasChanged = false
    if (database.isTaken && this.#events.length > 0)
      this.leftOut.add('outside events during a call inside a transaction')
    const isFree = process === this.#main && !database.isTaken
    const senders = isFree ? [...this.#events, ...(process.runs === 'worker' ? this.#tapped.splice(0) : [])] : []
    const events = senders.flatMap(({ fault }) => fault ?? [])
    const mayDeploy = this.#settings.next !== undefined && !this.#hasRolledBack
    const deploys = mayDeploy ? [this.#release === 'app' ? 'deploy' : 'rollback'] : []
    return await this.#apply(this.#choose(['crash', ...deploys, ...events], isSilent))
  }

  #choose(faults: readonly string[], isSilent = false): string | undefined {
    const fault = this.choices.choose(faults, this.story.lastStep, isSilent)
    if (fault !== undefined) {
      const { place } = this.activities
      // A fault before the first step shows at the step that the run ends with.
      this.place = () => place() ?? this.activities.place()
    }
    return fault
  }

  #breakTransaction(process: Process, faults: readonly string[], statement: Statement | undefined): string | undefined {
    if (!this.#settings.strict || !process.callsAsApp) return undefined
    try {
      const fault = this.#choose(faults)
      if (fault === undefined) return undefined
      this.story.fault(faultText(fault, statement))
      this.activities.brokenTransactions += 1
      return fault
    } catch (problem) {
      this.#driver.fail(problem as Problem)
      return undefined
    }
  }

  async #apply(fault: string | undefined): Promise<boolean> {
    if (fault === undefined) return false
    const sender = [...this.#starts, ...this.#events].find((one) => one.fault === fault)
    if (sender !== undefined) {
      const [isRepeat, { placeOfWrite }] = [sender.state === 'done', this.activities]
      if (!(await this.#send(sender, `! ${fault}`))) throw new NotPossible()
      if (isRepeat && this.activities.placeOfWrite !== placeOfWrite) this.place = this.activities.placeOfWrite
      return true
    }
    const open = this.activities.openEffect
    const when = open === undefined ? '' : `, before the result of "${open.name}" is stored`
    if (fault === 'crash') this.story.fault(`the process crashes${when}`)
    if (fault === 'deploy') this.story.fault(`the next release is deployed${when}`)
    if (fault === 'rollback') this.story.fault(`the deploy is rolled back${when}`)
    if (fault !== 'crash') this.findings.deployed()
    if (fault !== 'crash') this.#release = fault === 'deploy' ? 'next' : 'app'
    if (fault === 'rollback') [this.#hasRolledBack, this.#rolledBackAt] = [true, this.activities.attempts]
    await this.#kill()
    return true
  }

  async #deployAgain(): Promise<true> {
    this.story.fault('the next release is deployed again')
    this.findings.deployed()
    this.#release = 'next'
    this.#rolledBackAt = undefined
    await this.#kill()
    return true
  }

  #hold(call: Call): void {
    const process = this.#driver.current
    const effect = this.activities.effectOfCall()
    const pass = async () => {
      const caller = process?.callsAsApp === true ? { effect, attempt: this.activities.attemptOf(process) } : undefined
      const [answer, hasChanged] = await this.calls.send(call, caller)
      this.#hasChanged ||= hasChanged
      if (answer !== 'none')
        return void process?.held.unshift({ isTransaction: false, pass: () => reply(call, answer) })
      this.#driver.isUnanswered = () => this.activities.openEffect === effect
      this.#world.network.hasAborted = true
    }
    process?.held.push({ isTransaction: false, pass })
  }

  // ---- the start and the outside events

  #settlesLater(path: string, settlement: Settlement): void {
    const settle = this.#settings.processing?.[path]
    const send: ConstructorParameters<typeof Sender>[1] = (app, provider, visit) =>
      settle?.(app, provider, { ...visit, ...settlement })
    this.#events.unshift(new Sender(`settling ${path}`, send, 'expected'))
  }

  /** The clock is about to jump to the time-out of a signal. Earlier events may only prepare the last one, as a payment does. */
  #noteUnheard(): void {
    const { attempts, rejections, place } = this.activities
    const name = Object.keys(this.#settings.expected ?? {}).at(-1)
    const senders = this.#events.filter(({ event }) => event === name)
    if (name !== undefined && senders.every((one) => one.attempts === attempts))
      this.#unheard ??= { name, rejections, place }
  }

  /** @returns whether one has come. */
  async #sendExpected(isOver: boolean): Promise<boolean> {
    for (const sender of this.#events) {
      const { name } = sender
      if (sender.state === 'expected' && !this.#offered.has(sender)) {
        this.#offered.add(sender)
        const fault = this.#choose(isOver ? [`never ${name}`] : [`late ${name}`, `never ${name}`])
        if (fault !== undefined) {
          if (!isOver) this.place = this.activities.placeOfWait
          sender.state = fault.startsWith('late') ? 'late' : 'never'
          this.story.fault(`${name} ${sender.state === 'late' ? 'is late' : 'never comes'}`)
        }
      }
      const isDue = sender.state === 'expected' || (sender.state === 'late' && isOver)
      if (isDue && (await this.#send(sender))) return true
    }
    return false
  }

  /** @returns false if the event is not possible yet. */
  async #send(sender: Sender, text: string = sender.name): Promise<boolean> {
    const what = sender.state === 'trying' && this.#starts.includes(sender) ? 'start' : 'event'
    const process = what === 'start' ? (this.#main as Process) : (this.#web ??= await this.#boot())
    const line = this.story.tell(text)
    process.serves = { sender, number: ++this.#tries }
    process.hasEntered = false
    let answered: PromiseSettledResult<unknown> | undefined
    const send = async () => {
      const value = await sender.send(process.app, this.#provider, () => (process.hasEntered = true))
      answered = { status: 'fulfilled', value }
      return value
    }
    // A sender that has its answer does not notice a crash, so work that was not awaited is lost.
    const ended = (await this.#driver.run(process, what, send)) ?? answered
    process.serves = undefined
    const answer = sender.tried(ended, this.#world.clock.nowMs)
    if (answer === false) {
      this.story.untell()
      return false
    }
    if (answer !== '') this.story.answer(line, sender.name, answer)
    if (sender.wasAccepted) this.accepted.add(sender.event)
    if (sender.refusal !== undefined) this.refusals.set(sender.event, sender.refusal)
    if (what === 'start' && sender.isRequest && sender.state === 'done') this.#tapped.push(sender)
    sender.attempts = this.activities.attempts
    this.#isSilent = false
    this.#hasChanged = process.isAlive
    return true
  }

  // ---- processes

  #newProcess(): Process {
    const process: Process = new Process(this.#world.database, this.#world.clock, {
      wrote: (statement, isAlone) => this.activities.wrote(statement, isAlone),
      committedAlone: (statement) => this.activities.committedAlone(process, statement),
      isInStep: () => this.activities.isInStep(process),
      fault: (faults, statement) => this.#breakTransaction(process, faults, statement),
    })
    return process
  }

  async #boot(): Promise<Process> {
    const process = this.#newProcess()
    const open = this.#settings[this.#release] as Settings['app']
    const app = await this.#own(process, async () => {
      const restore = replace(exploration, 'listen', process.listeners.listen)
      try {
        return await open({ pool: process.pool, provider: this.#provider })
      } catch (cause) {
        throw new Problem(`\`${this.#release}\` fails: ${messageOf(cause)}`, { cause })
      } finally {
        restore()
      }
    })
    process.adopt(this.#release, app).reporter.events.tracer = this.activities.tracerFor(process)
    return process
  }

  /** Runs code of the test, which no fault hits. */
  async #own<T>(process: Process, work: () => T | Promise<T>): Promise<T> {
    const ended = (await this.#driver.run(process, 'test', work)) as PromiseSettledResult<T>
    if (ended.status === 'rejected') throw ended.reason
    return ended.value
  }

  async #kill(): Promise<void> {
    const { clock, network, database } = this.#world
    for (const process of [this.#main, this.#web, this.#driver.current])
      if (process !== undefined) process.isAlive = false
    this.#main = undefined
    this.#web = undefined
    this.activities.crashed()
    network.cut()
    clock.clear()
    await database.rollBack()
  }

  async #judge(): Promise<void> {
    const main = (this.#main ??= await this.#boot())
    const { beyondRepair, hasRefusedOther, brokenStream } = this.calls
    const isCutShort = this.#jumps >= JUMPS_MAX
    if (isCutShort)
      this.leftOut.add(`the time after ${JUMPS_MAX} jumps of the clock, in a schedule with a job that stays due`)
    this.#judgeWhatWasIgnored()
    const parked = main.listeners.exist ? await this.#world.database.parkedMessages() : []
    const engine = engineOf('explore', main.app.once)
    const outputs = await this.#own(main, () => followJobs(engine, this.activities.kinds, brokenStream, this.findings))
    const isChecked = await this.#own(main, () =>
      judge(this.#settings, {
        app: main.app,
        provider: this.#provider,
        query: async (text, values) => (await main.pool.query(text, values)).rows,
        faults: this.choices.faults,
        outputs,
        senders: [...this.#starts, ...this.#events],
        findings: this.unaccepted,
        parked,
        listenedAt: main.listeners.exist ? main.listeners.place : undefined,
        placeOfListed: (id, name) => this.activities.placeOfListed(id, name),
        error: this.#error,
        isCutShort,
        leftMs: this.#endAtMs - this.#world.clock.nowMs,
        isBeyondRepair: beyondRepair !== undefined,
        mayBeRefused: hasRefusedOther,
      }),
    )
    const cause = beyondRepair ?? 'has throttled every attempt of a call'
    if (!isChecked) this.leftOut.add(`the books after the provider ${cause}, which is listed for a person`)
    if (schedulesOf(engine).schedules.size > 0) this.leftOut.add('the ticks of `once.schedule`')
    if (await this.#world.database.hasSchedules()) this.leftOut.add('the ticks of `kind.schedule`')
    if (await this.#world.database.hasMessages())
      this.leftOut.add('messages in the outbox, because `app` does not call once.listen')
  }

  #judgeWhatWasIgnored(): void {
    const { faults } = this.choices
    if (faults.join() === PAYMENT_FAILS && this.findings.deeds === this.#usualDeeds) {
      const cure = 'Wait for the event that settles a payment which is processing.'
      this.findings.add(
        `A payment has failed, and the application does the same as after a good one. ${cure}`,
        this.place,
      )
    }
    const { name, rejections = Number.POSITIVE_INFINITY, place = NOWHERE } = this.#unheard ?? {}
    if (faults.length > 0 || this.activities.rejections <= rejections) return
    // The verdict gives the error of an event that keeps failing, which says more.
    if (this.#events.some(({ state }) => state === 'failed')) return
    const problem = `Without any fault, "${name}" wakes no job, which then times out and is rejected.`
    throw new NoVerdict(`${problem} Check the type of the event, and the key and name of its signal.`, {
      place: place(),
    })
  }
}

function reply(call: Call, answer: Exclude<Reply, 'none'>): void {
  if (answer === undefined || !('half' in answer)) return call.end(answer)
  call.begin(answer.half)
  withTimers(true, () => setTimeout(() => call.end(undefined), answer.silenceMs))
}
