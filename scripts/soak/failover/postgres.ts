/** PostgreSQL: each primary is replaced by a standby or a backup of itself, behind one address. */
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { pause } from '../../../src/shared/waiting.ts'
import { movingAddress } from '../../../test/support/services/moving-address.ts'
import { type Copy, type Primary, startStandby, takeBackup } from '../../../test/support/services/standby.ts'
import { startPostgres } from '../../../tools/services/postgres.ts'
import { fakeProvider } from '../../../tools/testing/provider/index.ts'
import { PROJECTION } from '../names.ts'
import { UNFINISHED_MESSAGES } from '../stores/postgres.ts'
import type { CallRecord, Cluster, Loss } from './cluster.ts'
import type { Fault } from './faults.ts'
import { LOG_EXACT_NUMBER, SEQUENCE, sellInvoice } from './invoices.ts'
import type { Mark } from './work.ts'

const SETTINGS = { wal_level: 'replica', max_wal_senders: '4', wal_keep_size: '128MB' }
const TABLES = `
  create table marks (key text, step text, n float8, by text, at timestamptz default clock_timestamp());
  create index on marks (at);
  ${SEQUENCE}`
const CALLS = `
  select s.operation_id as "operationId", s.name as effect, s.facts::json ->> 'reference' as reference, s.attempts
  from effectively_once.step s join effectively_once.operation o on o.id = s.operation_id where s.facts is not null`
/** The broker has the acknowledgement of a waiting message, so its loss counts as that of the consumer's row. */
const WAITING = `
  select payload ->> 'key' as key, 'applied' as step, (payload ->> 'n')::float8 as n, consumer as by
  from effectively_once.inbox_waiting, lateral (select convert_from(body, 'utf8')::json as payload) parsed
  where consumer = '${PROJECTION}'`
const LEFT = `
  select 'operation ' || id || ' is ' || state || ', ' || coalesce(reason, 'without reason') as what
    from effectively_once.operation where state <> 'succeeded'
  union all ${UNFINISHED_MESSAGES}`
const SKIPPED_NUMBERS = 1_000_000
const RESTORED_TRIES_MAX = 90
const END_CLIENTS = `
  select pg_terminate_backend(pid) from pg_stat_activity
  where backend_type = 'client backend' and application_name <> 'judge'`

export async function startCluster(): Promise<Cluster> {
  let primary = new Server(await startPostgres({ forgetful: true, settings: SETTINGS }))
  await primary.once.migrate()
  await primary.ask(TABLES)
  const address = await movingAddress(primary.service)
  /** When the primary took over. */
  let since = 0
  const provider = await fakeProvider()
  const invoices: string[] = []

  async function takeOver(next: Server, { kind, lagMs }: Fault): Promise<Loss> {
    const [old, loss] = [primary, await lossOf(primary, next, since)]
    ;[primary, since] = [next, Date.now()]
    address.moveTo(next.service)
    if (kind !== 'silent') address.reset()
    await old.stop()
    const isNone = lagMs === 0
    if (isNone && loss.marks.length > 0) throw new Error('a standby that had caught up lacks rows')
    return { ...loss, isNone }
  }

  return {
    url: address.through(primary.service.url),
    canRestore: true,
    invoices,
    restMs: 150,
    admin: () => primary.once.admin,
    async replace(fault, { lagging, stopProcesses }) {
      const { kind, lagMs } = fault
      if (kind === 'restore') {
        const fromMs = Date.now()
        await primary.ask(LOG_EXACT_NUMBER)
        const backup = await takeBackup(primary.service)
        invoices.push(await sellInvoice(primary, provider))
        await lagging()
        await stopProcesses()
        await primary.endClients()
        const restored = new Server(await backup.restore(lagMs % 4 === 0 ? 'snapshot' : 'point-in-time'))
        const loss = await takeOver(restored, fault)
        const window = {
          fromMs,
          toMs: Date.now(),
          skipSequences: SKIPPED_NUMBERS,
          confirm: true,
          actor: 'soak',
          reason: 'restore',
        }
        // The database counts as in use until the leases of the backup have ended.
        const isDone = async () => (await restored.once.admin.restored(window)).answer === 'restored'
        for (let tries = 1; !(await isDone()); tries += 1, await pause(1_000))
          if (tries === RESTORED_TRIES_MAX) throw new Error('`restored` does not act')
        invoices.push(await sellInvoice(restored, provider))
        return loss
      }
      const standby = await startStandby(primary.service)
      if (lagMs > 0) await standby.lag().then(lagging)
      address.silence()
      await primary.endClients()
      if (lagMs === 0) await standby.caughtUp()
      await standby.promote()
      return await takeOver(new Server(standby), fault)
    },
    marks: (from) => primary.marks(from),
    unknownCalls: () => primary.ask<CallRecord>(`${CALLS} and o.state = 'unknown' and s.result is null`),
    left: async () => (await primary.ask<{ what: string }>(LEFT)).map(({ what }) => what),
    async stop() {
      address.close()
      await Promise.all([primary.stop(), provider.stop()])
    },
  }
}

/** One server, as the judge reaches it: not through the address. */
class Server {
  readonly service: Primary & Pick<Copy, 'stop'>
  readonly once
  readonly #pool: pg.Pool

  constructor(service: Server['service']) {
    this.service = service
    this.#pool = new pg.Pool({ connectionString: service.url, max: 3, application_name: 'judge' }).on('error', () => {})
    this.once = createOnce({ store: postgres(this.#pool), quiet: true })
  }

  async ask<Row>(sql: string, ...values: unknown[]): Promise<Row[]> {
    return (await this.#pool.query(sql, values)).rows
  }

  marks(since: number): Promise<Mark[]> {
    return this.ask('select key, step, n, by from marks where at >= $1', new Date(since))
  }

  calls(since: number): Promise<CallRecord[]> {
    return this.ask(`${CALLS} and s.last_attempt_at >= $1`, new Date(since))
  }

  /** Afterwards nothing commits here any more. */
  async endClients(): Promise<void> {
    while ((await this.ask(END_CLIENTS)).length > 0) await pause(20)
  }

  async stop(): Promise<void> {
    await this.#pool.end()
    await this.service.stop()
  }
}

async function lossOf(old: Server, next: Server, since: number): Promise<Omit<Loss, 'isNone'>> {
  const lacking = async <Row>(read: (server: Server) => Promise<Row[]>) => {
    const kept = new Set((await read(next)).map((row) => JSON.stringify(row)))
    return (await read(old)).filter((row) => !kept.has(JSON.stringify(row)))
  }
  const waiting = await lacking((one) => one.ask<Mark>(WAITING))
  return {
    marks: [...(await lacking((one) => one.marks(since))), ...waiting],
    calls: await lacking((one) => one.calls(since)),
  }
}
