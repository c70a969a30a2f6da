/** PostgreSQL: each primary is replaced by a standby or a backup of itself, behind one address. */
import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { pause } from '../../../src/shared/waiting.ts'
import { movingAddress } from '../../../test/support/services/moving-address.ts'
import { type Copy, type Primary, startStandby, takeBackup } from '../../../test/support/services/standby.ts'
import { startPostgres } from '../../../tools/services/postgres.ts'
import { PROJECTION, TOPIC } from '../names.ts'
import { UNFINISHED_MESSAGES } from '../stores/postgres.ts'
import type { CallRecord, Cluster, Loss } from './cluster.ts'
import type { Fault } from './faults.ts'
import type { Mark } from './work.ts'

const SETTINGS = { wal_level: 'replica', max_wal_senders: '4', wal_keep_size: '128MB' }
const TABLES = `
  create table marks (key text, step text, n float8, by text, at timestamptz default clock_timestamp());
  create index on marks (at)`
const CALLS = `
  select s.operation_id as "operationId", s.facts::json ->> 'reference' as reference, s.attempts
  from effectively_once.step s join effectively_once.operation o on o.id = s.operation_id where s.facts is not null`
/** The broker has the acknowledgement of a waiting message, so its loss counts as that of the consumer's row. */
const WAITING = `
  select payload ->> 'key' as key, 'applied' as step, (payload ->> 'n')::float8 as n, consumer as by
  from effectively_once.inbox_waiting, lateral (select convert_from(body, 'utf8')::json as payload) parsed
  where consumer = '${PROJECTION}' and type = '${TOPIC}'`
const NEEDS_PERSON = `o.state = 'unknown' and o.kind is not null and o.due_at is null`
const LEFT = `
  select 'operation ' || id || ' is ' || state || ', ' || coalesce(reason, 'without reason') as what
    from effectively_once.operation o where state <> 'succeeded' and not (${NEEDS_PERSON})
  union all ${UNFINISHED_MESSAGES}`
const CLAIMS = `
  select id, fence, state, lease_until is not null as "isLeased" from effectively_once.operation o
  where kind is not null and fence > 0 and (expires_at = 'infinity' or created_at >= $1 or exists (
    select from effectively_once.step where operation_id = o.id and greatest(step.created_at, last_attempt_at) >= $1))`
const LISTED = `
  select position::json ->> 'from' as from from effectively_once.progress
  where name = 'commits-lost' and position not like '%possible%'`
const KEPT = 'select id from effectively_once.operation where id = any($1)'
const END_CLIENTS = `
  select pg_terminate_backend(pid) from pg_stat_activity
  where backend_type = 'client backend' and application_name <> 'judge'`

export async function startCluster(): Promise<Cluster> {
  let primary = new Server(await startPostgres({ forgetful: true, settings: SETTINGS }))
  await primary.migrate()
  await primary.ask(TABLES)
  const address = await movingAddress(primary.service)
  /** When the primary took over. */
  let since = 0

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
    onlyPromotes: false,
    restMs: 150,
    async replace(fault, { lagging, stopProcesses }) {
      const { kind, lagMs } = fault
      if (kind === 'restore') {
        const backup = await takeBackup(primary.service)
        await lagging()
        await stopProcesses()
        await primary.endClients()
        return await takeOver(new Server(await backup.restore('point-in-time')), fault)
      }
      if (kind === 'restart') {
        address.silence()
        await primary.endClients()
        // A copy of every commit has the same timeline and a new start time, as the server itself would have.
        const backup = await takeBackup(primary.service)
        return await takeOver(new Server(await backup.restore('snapshot')), fault)
      }
      const standby = await startStandby(primary.service)
      if (lagMs > 0) await standby.lag().then(lagging)
      address.silence()
      await primary.endClients()
      if (lagMs === 0) await standby.caughtUp()
      await standby.promote()
      return await takeOver(new Server(standby), fault)
    },
    listedFrom: async () => (await primary.ask<{ from: string }>(LISTED)).map(({ from }) => Date.parse(from)),
    marks: (from) => primary.marks(from),
    async unknownCalls() {
      const calls = await primary.ask<CallRecord>(`${CALLS} and ${NEEDS_PERSON} and s.result is null`)
      return calls.map(({ reference }) => reference)
    },
    left: async () => (await primary.ask<{ what: string }>(LEFT)).map(({ what }) => what),
    async stop() {
      address.close()
      await primary.stop()
    },
  }
}

/** One server, as the judge reaches it: not through the address. */
class Server {
  readonly service: Primary & Pick<Copy, 'stop'>
  readonly #pool: pg.Pool

  constructor(service: Server['service']) {
    this.service = service
    this.#pool = new pg.Pool({ connectionString: service.url, max: 3, application_name: 'judge' }).on('error', () => {})
  }

  async migrate(): Promise<void> {
    await createOnce({ store: postgres(this.#pool), quiet: true }).migrate()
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
  const calls = await lacking((one) => one.calls(since))
  const ids = calls.map(({ operationId }) => operationId)
  const kept = new Set((await next.ask<{ id: string }>(KEPT, ids)).map(({ id }) => id))
  const claims = (one: Server) => one.ask<{ id: string; isLeased: boolean }>(CLAIMS, new Date(since))
  const run = [...(await lacking(claims)), ...(await claims(next)).filter(({ isLeased }) => isLeased)]
  return {
    jobsRun: new Set(run.map(({ id }) => id)).size,
    marks: [...(await lacking((one) => one.marks(since))), ...waiting],
    calls,
    operations: ids.filter((id) => !kept.has(id)),
  }
}
