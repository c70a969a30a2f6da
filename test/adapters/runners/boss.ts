/** pg-boss on a database of its own, with a queue for each test, so that the tests of a file can run at once. */
import type { Job, PgBoss, SendOptions, WorkOptions } from 'pg-boss'
import { eventually } from '../../support/eventually.ts'
import { AnyPgBoss } from '../../support/pg-boss-release.ts'
import { type Data, openScene, type Scene } from './scene.ts'

export type Handle = (jobs: Job<Data>[]) => Promise<unknown>

interface Charging {
  readonly scope: readonly string[]
  key(job: Job<Data>): string
}

export const charging: Charging = { scope: ['acme', 'charge'], key: (job) => job.data.order }

export interface Queue {
  readonly name: string
  /** Starts its workers. */
  readonly start: () => Promise<void>
  /** Returns the job's id. */
  readonly send: (data: Data, options?: SendOptions) => Promise<string>
  /** Waits for the end of a job. */
  readonly ended: (id: string) => Promise<Ended>
}

interface Ended {
  readonly state: string | undefined
  readonly output: unknown
  readonly retries: number | undefined
}

export interface Boss {
  readonly scene: Scene
  readonly boss: PgBoss
  readonly open: (handle: Handle, work?: WorkOptions, workers?: number) => Queue
  readonly close: () => Promise<void>
}

/** @param queues - How many can be opened. */
export async function startBoss(queues: number): Promise<Boss> {
  const scene = await openScene()
  // Release 10 looks for expired jobs by the first interval, later releases by the other two.
  const often = { maintenanceIntervalSeconds: 1, superviseIntervalSeconds: 1, monitorIntervalSeconds: 1 }
  const boss = new AnyPgBoss({ connectionString: scene.url, schedule: false, ...often })
  boss.on('error', () => {})
  await boss.start()
  const names = Array.from({ length: queues }, (_, n) => `q${n}`)
  // Two that are created at once can end in a deadlock.
  for (const name of names) await boss.createQueue(name)
  return {
    scene,
    boss,
    open(handle, work = {}, workers = 1) {
      const name = names.pop()
      if (name === undefined) throw new Error('more queues are needed')
      const job = async (id: string) => await boss.getJobById<Data>(name, id)
      return {
        name,
        async start() {
          for (let made = 0; made < workers; made += 1) {
            await boss.work<Data>(name, { pollingIntervalSeconds: 0.5, ...work }, handle)
          }
        },
        send: async (data, options = {}) => (await boss.send(name, data, { retryLimit: 3, ...options })) ?? '',
        async ended(id) {
          const final = ['completed', 'failed', 'cancelled']
          await eventually(`job ${id} has ended`, async () => final.includes((await job(id))?.state ?? ''), 60_000)
          const { state, output, retryCount } = (await job(id)) ?? {}
          return { state, output, retries: retryCount }
        },
      }
    },
    async close() {
      await boss.stop({ graceful: false, close: true })
      await scene.close()
    },
  }
}
