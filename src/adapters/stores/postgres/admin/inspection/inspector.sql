-- Work that stands still, in groups. Each statement sums up its table, and then looks up the first row of each group that it
-- returns. A standstill fills a table faster than its statistics follow, so no statement leaves the join of two large sets
-- to the planner. ../../connection/restricted-role.ts explains the columns that are marked as data.
--
-- Each table of messages is read by one of two branches: all rows, or the first `rowsMax` in an index. The planner removes the other.

-- name: inspection.operations
-- prepared: no
-- Due jobs are a backlog, not a standstill, while a job of their kind runs. Workers take the oldest job first, so the same
-- holds while a kind that runs has older due jobs. A job may run for hours, so it counts as hanging only while others wait,
-- or if it has stored no step since a call took effect. A run of `latest` is left out while the older one runs.
--
-- Each kind of problem has its own bound of `rowsMax`, and healthy rows are left out before it applies. Those include a
-- request that has changed nothing, which stays for good. ./backlogs.sql explains the limits in brackets.
with recursive kinds as (
  (select kind, kind_version from :schema.operation where due_at is not null order by kind, kind_version limit 1)
  union all
  select following.* from kinds, lateral (
    select job.kind, job.kind_version from :schema.operation job
    where job.due_at is not null and (job.kind, job.kind_version) > (kinds.kind, kinds.kind_version)
    order by job.kind, job.kind_version limit 1
  ) following
), suspects as (
  select oldest.id from pg_catalog.unnest('{unknown,parked}':: :schema.operation_state[]) wanted, lateral (
    select id from :schema.operation where expires_at = 'infinity' and state = wanted order by created_at limit (select :rowsMax::int)
  ) oldest
  union all (
    select id from :schema.operation
    where expires_at = 'infinity' and state = 'processing' and due_at is not null and (failures > 0 or claims > 2)
    order by due_at, created_at limit (select :rowsMax::int)
  )
  union all (
    select id from :schema.operation job
    where expires_at = 'infinity' and state = 'processing' and due_at is null and (lease_until > pg_catalog.now() or (
      select true from :schema.step, (select /* data */ reason) last
      where step.operation_id = job.id and step.type <> 'memo' and (step.state not in ('refused', 'intended')
        or step.state = 'intended'
          and (step.looks < 32767 or step.last_attempt_at > pg_catalog.now() - :callFailsMs::bigint * interval '1 millisecond')
        or job.kind is not null and coalesce(last.reason <> 'RequestRefused', job.failures > 1))
      limit 1))
    order by due_at, created_at limit (select :rowsMax::int)
  )
  union all
  select walked.id from kinds, (
    values ('-infinity', pg_catalog.now()), (pg_catalog.now(), pg_catalog.now() + :sightMs::bigint * interval '1 millisecond')
  ) period (after, until), lateral (
    select id from :schema.operation job
    where job.kind = kinds.kind and job.kind_version = kinds.kind_version and due_at > after and due_at <= until
      and state = 'processing' and (due_at <= pg_catalog.now() or lease_until is not null
        or fence > 0 and failures = 0 and waits_until is distinct from due_at)
    order by due_at limit (select :rowsMax::int)
  ) walked
), unfinished as (
  select id, state, kind, kind_version, created_at, due_at, failures, claims, /* data */ reason,
    coalesce(lease_until > pg_catalog.now(), false) as held,
    (select pg_catalog.now() - :stillMs::bigint * interval '1 millisecond') as still
  from (select distinct id as suspect from suspects) once, lateral (
    select id, state, kind, kind_version, created_at, due_at, failures, claims, lease_until, behind, /* data */ reason
    from :schema.operation where id = suspect limit 1
  ) seen
  where behind is null or state <> 'processing' or lease_until is not null
    or (select older.lease_until > pg_catalog.now() from :schema.operation older where older.id = seen.behind) is not true
), judged as (
  select id, state as stored_state, kind, kind_version, held,
    case when state = 'processing' and due_at <= still then due_at else created_at end as since,
    case when held then (
      select step.name from :schema.step
      where step.operation_id = job.id and step.state = 'intended' and step.looks < 32767 and step.first_attempt_at <= still
      order by step.position
      limit 1)
    when due_at is null and failures > 0 and created_at <= still then (
      select step.name from :schema.step
      where step.operation_id = job.id and step.state = 'intended'
        and step.last_attempt_at > pg_catalog.now() - :callFailsMs::bigint * interval '1 millisecond'
      order by step.position
      limit 1) end as effect,
    case
      when state <> 'processing' then state::text
      when due_at is null and not held then (
        select 'needs-caller' from :schema.step
        where step.operation_id = job.id and step.type <> 'memo'
          and (step.state <> 'refused' and (step.state <> 'intended' or step.looks < 32767)
            or job.kind is not null and coalesce(job.reason <> 'RequestRefused', job.failures > 1))
        limit 1)
      when due_at <= still then 'no-worker'
      when due_at is not null and created_at <= still
        and (failures > held::int or claims > 2 or reason = 'SECRET_MISSING' and not held) then 'job-fails'
      when held and created_at <= still and (
        select pg_catalog.bool_or(step.type = 'effect' and step.state = 'done')
          and pg_catalog.max(greatest(step.created_at, step.last_attempt_at)) <= still
        from :schema.step
        where step.operation_id = job.id) then 'hangs-after-call'
      when held and due_at is not null and created_at <= still and pg_catalog.bool_or(due_at <= still) over () then 'job-hangs'
    end as state
  from unfinished job
), grouped as (
  select case when effect is null then state when held then 'call-hangs' else coalesce(state, 'call-fails') end as state,
    case when held or state is null then effect end as effect, stored_state, kind, kind_version,
    pg_catalog.count(*) as count, pg_catalog.min(since) as since,
    -- Ends with the id of the oldest job. Its time alone could also be that of a healthy one.
    pg_catalog.min(pg_catalog.encode(pg_catalog.timestamptz_send(since) || pg_catalog.uuid_send(id), 'hex') collate "C") as oldest,
    pg_catalog.bool_or(pg_catalog.bool_or(held)) over (partition by kind, kind_version) as runs
  from judged
  group by 1, 2, stored_state, kind, kind_version
), ranked as (
  select *, pg_catalog.row_number() over (partition by state order by since) as place,
    pg_catalog.count(*) over (partition by state) as groups
  from grouped
  where state <> 'no-worker' or state = 'no-worker'
    and since < all(select backlog.since from grouped backlog where backlog.state = 'no-worker' and backlog.runs
      -- Other kinds overtake a backlog that waits for its limit.
      and not exists (
        select from :schema.control
        where part = 'kind' and backlog.kind in (name, 'finish:' || name) and next_at > pg_catalog.now() - interval '3 seconds'))
)
select case when ranked.state = 'no-worker' and (select :schema.copy_waits()) then 'other-cluster' else ranked.state end as state,
  ranked.kind as name, ranked.kind_version as version, count, groups, effect, provider_key,
  job.id, scope, payload, failures + claims as attempts, reason as last_error,
  case when lease_until is null then extract(epoch from due_at - pg_catalog.now()) * 1000 end as due_in_ms,
  extract(epoch from pg_catalog.now() - coalesce(first_attempt_at, since)) * 1000 as oldest_ms
from ranked
cross join lateral (
  select id, scope, failures, claims, lease_until, due_at, /* data */ payload, /* data */ reason from :schema.operation
  where id = pg_catalog.right(ranked.oldest, 32)::uuid
  limit 1
) job
left join lateral (
  select provider_key, first_attempt_at from :schema.step where operation_id = job.id and name = effect limit 1
) open_call on true
where place <= :limit::int;

-- name: inspection.effects
-- prepared: no
select 'unaccounted' as state, name, pg_catalog.count(*) as count, pg_catalog.count(*) over () as groups,
  extract(epoch from pg_catalog.now() - pg_catalog.min(found_at)) * 1000 as oldest_ms,
  (pg_catalog.array_agg(operation_id order by found_at))[1] as id
from (
  select name, found_at, operation_id from :schema.unaccounted where accounted_at is null order by found_at limit :rowsMax::int
) seen
group by name
order by oldest_ms desc
limit :limit::int;

-- name: inspection.outbox
-- prepared: no
-- Rows without a state wait for the relay, so their lane explains them. A lane that no relay has seen has no row.
with parked as not materialized (
  select lane, seq, topic, ordering_key, reason, created_at from :schema.outbox_parked where :rowsMax::int is null
  union all (
    select lane, seq, topic, ordering_key, reason, created_at from :schema.outbox_parked where :rowsMax::int > 0
    order by lane, seq limit :rowsMax::int
  )
), by_lane as (
  select null as state, lane, topic, pg_catalog.count(*) as count, pg_catalog.min(created_at) as since, pg_catalog.min(seq) as seq
  from (
    select lane, seq, topic, created_at from :schema.outbox where :rowsMax::int is null
    union all
    select oldest.* from pg_catalog.unnest(array(select pg_catalog.generate_series(0, pg_catalog.max(lane)) from :schema.outbox)) number,
    lateral (
      select lane, seq, topic, created_at from :schema.outbox where lane = number::smallint order by lane, seq limit :rowsMax::int
    ) oldest
    where :rowsMax::int > 0
  ) seen
  group by lane, topic
  union all
  select case reason when 'returned' then 'no-queue' when 'refused' then 'broker-refuses' when 'unconfirmed' then reason end,
    lane, topic, pg_catalog.count(*), pg_catalog.min(created_at), pg_catalog.min(seq)
  from parked
  where reason <> 'behind'
  group by reason, lane, topic
  union all
  select 'quarantined', lane, topic, pg_catalog.count(*), pg_catalog.min(created_at), pg_catalog.min(seq)
  from (
    select lane, seq, topic, created_at from :schema.outbox_quarantine where :rowsMax::int is null
    union all
    (select lane, seq, topic, created_at from :schema.outbox_quarantine where :rowsMax::int > 0 order by quarantined_at limit :rowsMax::int)
  ) seen
  group by lane, topic
), grouped as (
  select coalesce(state, case
      when (select :schema.copy_waits()) then 'other-cluster'
      when lease_until > pg_catalog.now() then 'relay-stalled'
      else 'no-relay'
    end) as state,
    pg_catalog.sum(count) as count, pg_catalog.min(since) as since, pg_catalog.min(seq) as seq,
    (pg_catalog.array_agg(lane order by seq))[1] as lane
  from by_lane
  left join :schema.outbox_lane using (lane)
  where state is not null or since <= pg_catalog.now() - :stillMs::bigint * interval '1 millisecond'
  group by 1, topic
), ranked as (
  select *, pg_catalog.row_number() over (partition by state order by since) as place,
    pg_catalog.count(*) over (partition by state) as groups
  from grouped
), stopped as (
  select lane, ordering_key, pg_catalog.count(*) as count, pg_catalog.min(created_at) as since, pg_catalog.count(*) over () as groups
  from parked
  where reason = 'behind'
  group by lane, ordering_key
  order by since
  limit :limit::int
), shown as materialized (
  select state, count, since, groups, lane, seq from ranked where place <= :limit::int
  union all
  select 'key-stopped', count, since, groups, lane, least(
    (select pg_catalog.min(seq) from :schema.outbox_parked where lane = stopped.lane and ordering_key = stopped.ordering_key),
    (select pg_catalog.min(seq) from :schema.outbox_quarantine
      where lane = stopped.lane and ordering_key = stopped.ordering_key and stops_key))
  from stopped
)
select state, count, groups, extract(epoch from pg_catalog.now() - since) * 1000 as oldest_ms, message.*
from shown
cross join lateral (
  select id, topic as name, ordering_key, attempts, /* data */ last_error,
    extract(epoch from next_at - pg_catalog.now()) * 1000 as due_in_ms
  from :schema.outbox_parked where lane = shown.lane and seq = shown.seq
  union all
  select id, topic, ordering_key, attempts, /* data */ last_error, null
  from :schema.outbox_quarantine where lane = shown.lane and seq = shown.seq
  union all
  select id, topic, ordering_key, null, null, null from :schema.outbox where lane = shown.lane and seq = shown.seq
  limit 1
) message;

-- name: inspection.inbox
-- prepared: no
-- Every message of a listener begins as `behind`, so only an earlier row of its key shows whether the key is stopped.
-- Due messages are a backlog while their consumer holds any claim. The join is a full one, because that is never a nested loop.
-- With more than `rowsMax` rows the consumers share that number, because the index would otherwise show only the first one.
with recursive consumers as (
  (select consumer from :schema.inbox_waiting where seq > 0 order by consumer, seq limit 1)
  union all
  select following.* from consumers, lateral (
    select consumer from :schema.inbox_waiting where consumer > consumers.consumer and seq > 0 order by consumer, seq limit 1
  ) following
), share as materialized (
  select case when (select true from :schema.inbox_waiting where seq > 0 order by consumer, seq offset :rowsMax::int limit 1)
    then greatest(:rowsMax::int / (select pg_catalog.count(*) from consumers), 1) else :rowsMax::int end as rows
), waiting as not materialized (
  select consumer, ordering_key, seq, coalesce(type, topic) as name, reason, due_at, created_at,
    owner is not null and due_at > pg_catalog.now() as held
  from (
    select consumer, ordering_key, seq, type, topic, reason, due_at, created_at, owner from :schema.inbox_waiting
    where :rowsMax::int is null
    union all
    select oldest.* from consumers, lateral (
      select * from (
        select consumer, ordering_key, seq, type, topic, reason, due_at, created_at, owner from :schema.inbox_waiting
        where consumer = consumers.consumer and seq > 0 order by seq limit (select rows from share)
      ) walked
      limit :rowsMax::int
    ) oldest
    where :rowsMax::int > 0
  ) seen
), still as (
  select pg_catalog.now() - :stillMs::bigint * interval '1 millisecond' as since
), blockers as (
  select consumer, ordering_key, pg_catalog.min(seq) as blocker
  from waiting
  where ordering_key is not null and (reason in ('no-handler', 'quarantined') or reason = 'failed' and created_at <= (select since from still))
  group by consumer, ordering_key
), judged as materialized (
  select consumer, name, seq, blocker, created_at, case
      when reason = 'quarantined' then null
      when reason = 'no-handler' and not held then reason
      when blocker < seq and reason <> 'failed' and not held then 'key-stopped'
      when created_at > (select since from still) then null
      when due_at <= (select since from still) and consumer <> all(array(select distinct consumer from waiting where held))
        then case when (select :schema.copy_waits()) then 'other-cluster' else 'no-consumer' end
      when reason = 'failed' then 'handler-fails'
      when held then 'handler-hangs'
    end as state
  from waiting
  full join blockers using (consumer, ordering_key)
), ranked as (
  select state, consumer, pg_catalog.min(seq) as seq, pg_catalog.count(*) as count, pg_catalog.min(created_at) as since,
    pg_catalog.count(*) over (partition by state) as groups,
    pg_catalog.row_number() over (partition by state order by pg_catalog.min(seq)) as place
  from judged
  where state <> 'key-stopped'
  group by state, consumer, name
), shown as (
  select state, consumer, seq, count, since, groups from ranked where place <= :limit::int
  union all (
    select 'key-stopped', consumer, blocker, pg_catalog.count(*), pg_catalog.min(created_at) as since, pg_catalog.count(*) over ()
    from judged
    where state = 'key-stopped'
    group by blocker, consumer
    order by since
    limit :limit::int
  )
)
select state, count, groups, extract(epoch from pg_catalog.now() - since) * 1000 as oldest_ms, message.*
from shown
cross join lateral (
  select message_id as id, consumer, coalesce(type, topic) as name, ordering_key, attempts, /* data */ last_error,
    case when owner is null and reason = 'failed' then extract(epoch from due_at - pg_catalog.now()) * 1000 end as due_in_ms
  from :schema.inbox_waiting where consumer = shown.consumer and seq = shown.seq and seq > 0 limit 1
) message
union all
select 'quarantined', count, groups, oldest_ms, first_id::text, consumer, name, null, null, coalesce(last_error, reason), null
from (
  select pg_catalog.count(*) as count, pg_catalog.count(*) over () as groups,
    extract(epoch from pg_catalog.now() - pg_catalog.min(received_at)) * 1000 as oldest_ms,
    pg_catalog.min(id) as first_id, consumer, coalesce(type, topic) as name
  from (
    select id, consumer, type, topic, received_at from :schema.inbox_quarantine where :rowsMax::int is null
    union all
    (select id, consumer, type, topic, received_at from :schema.inbox_quarantine where :rowsMax::int > 0 order by id limit :rowsMax::int)
  ) seen
  group by consumer, coalesce(type, topic)
  order by oldest_ms desc
  limit :limit::int
) quarantined
cross join lateral (
  select reason::text, /* data */ last_error from :schema.inbox_quarantine where id = first_id limit 1
) entry;

-- name: inspection.transactions
-- prepared: no
-- Sessions that block a user of our tables, hang in a handler, are idle with uncommitted events, or have held back vacuum
-- for an hour; and a database that is a copy or refuses writes. A gate leaves an exclusive advisory lock: of one number
-- (objsubid 1) for an operation, of two for a message. A migration holds such a lock too.
-- Every role may read pg_locks. The times of another role's session are null without pg_read_all_stats.
-- The text of a query may contain data, so it is not read.
with ours as (
  select held.pid, held.mode, class.relname
  from pg_catalog.pg_locks held
  join pg_catalog.pg_class class on class.oid = held.relation
  where held.database = (select oid from pg_catalog.pg_database where datname = pg_catalog.current_database())
    and class.relnamespace = (select typnamespace from pg_catalog.pg_type where oid = pg_catalog.pg_typeof(null:: :schema.step_type))
), blockers as (
  select blocker as pid, pg_catalog.min(waitstart) as since
  from pg_catalog.pg_locks waiter, pg_catalog.unnest(pg_catalog.pg_blocking_pids(waiter.pid)) blocker
  where waitstart <= pg_catalog.now() - :stillMs::bigint * interval '1 millisecond' and waiter.pid in (select pid from ours)
    and pg_catalog.pg_blocking_pids(blocker) = '{}'
  group by blocker
), guarded as (
  select pid, pg_catalog.min(case relname when 'inbox' then 'consumer or listener' else 'route or once.transaction' end) as handler
  from pg_catalog.pg_locks gate
  join ours using (pid)
  where locktype = 'advisory' and granted and gate.mode = 'ExclusiveLock' and (objsubid, relname) in ((1, 'operation'), (2, 'inbox'))
    and pid not in (select pid from ours where relname = 'migration' and pid is not null)
  group by pid
), judged as (
  select pid, pg_catalog.concat_ws(', ', handler, usename, nullif(application_name, ''), session.state) as name,
    extract(epoch from pg_catalog.now() - coalesce(xact_start, since)) * 1000 as oldest_ms,
    case
      when since is not null then 'blocking'
      when handler is not null and wait_event_type is distinct from 'Lock'
        and xact_start <= pg_catalog.now() - :stillMs::bigint * interval '1 millisecond' then 'transaction-hangs'
      when xact_start < pg_catalog.now() - interval '1 hour' and coalesce(backend_xid, backend_xmin) is not null
        or session.state = 'idle in transaction' and state_change <= pg_catalog.now() - :stillMs::bigint * interval '1 millisecond'
          and pid in (select pid from ours where relname in ('outbox', 'outbox_lane') and mode <> 'AccessShareLock') then 'left-open'
    end as state
  from pg_catalog.pg_stat_activity session
  left join blockers using (pid)
  left join guarded using (pid)
  where since is not null or datname = pg_catalog.current_database() and backend_type = 'client backend'
), ranked as (
  select *, pg_catalog.row_number() over (partition by state order by oldest_ms desc) as place,
    pg_catalog.count(*) over (partition by state) as groups
  from judged
  where state is not null
)
select state, pid::text as id, 1 as count, groups, name, oldest_ms from ranked where place <= :limit::int
union all
select 'other-cluster', pg_catalog.current_database()::text, 1, 1, 'a dump or logical replication', 0 where :schema.copy_waits()
union all
select 'read-only', pg_catalog.current_database()::text, 1, 1,
  case when pg_catalog.pg_is_in_recovery() then 'the server is a standby' else name || ' is on (source: ' || source || ')' end, 0
from pg_catalog.pg_settings
where name = 'default_transaction_read_only' and (setting = 'on' or pg_catalog.pg_is_in_recovery());

-- name: inspection.audit
-- prepared: no
select extract(epoch from at) * 1000 as at_ms, act, subject, actor, reason, db_user
from :schema.audit
where pg_catalog.left(subject, 36) = :id::text
order by seq;
