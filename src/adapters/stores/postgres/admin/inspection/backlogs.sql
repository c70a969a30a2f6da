-- name: inspection.backlogs
-- prepared: no
-- Each scrape may ask this, so every table is read in the order of an index, up to a limit. The recursive parts jump to the
-- first row of each kind, lane and consumer.
--
-- Each count has two limits. The planner cannot see the inner one, so it walks the index even if old statistics show few rows.
-- The outer one keeps the estimated cost of a large table below the point at which the server compiles a statement (JIT).
with recursive kinds as (
  (select kind, kind_version, due_at from :schema.operation where due_at is not null order by kind, kind_version, due_at limit 1)
  union all
  select following.* from kinds, lateral (
    select job.kind, job.kind_version, job.due_at from :schema.operation job
    where job.due_at is not null and (job.kind, job.kind_version) > (kinds.kind, kinds.kind_version)
    order by job.kind, job.kind_version, job.due_at limit 1
  ) following
), pending as (
  (select lane, created_at from :schema.outbox order by lane, seq limit 1)
  union all
  select following.* from pending, lateral (
    select lane, created_at from :schema.outbox where lane > pending.lane order by lane, seq limit 1
  ) following
), parked as (
  (select lane, created_at from :schema.outbox_parked order by lane, seq limit 1)
  union all
  select following.* from parked, lateral (
    select lane, created_at from :schema.outbox_parked where lane > parked.lane order by lane, seq limit 1
  ) following
), waiting as (
  (select consumer, created_at from :schema.inbox_waiting where seq > 0 and reason <> 'quarantined' order by consumer, seq limit 1)
  union all
  select following.* from waiting, lateral (
    select consumer, created_at from :schema.inbox_waiting
    where consumer > waiting.consumer and seq > 0 and reason <> 'quarantined' order by consumer, seq limit 1
  ) following
), quarantined as (
  (select consumer, quarantined_at from :schema.inbox_quarantine order by consumer, id limit 1)
  union all
  select following.* from quarantined, lateral (
    select consumer, quarantined_at from :schema.inbox_quarantine where consumer > quarantined.consumer order by consumer, id limit 1
  ) following
), paused as (
  select part, name from :schema.control where paused_until > pg_catalog.now()
), served_kinds as (
  select * from kinds where pg_catalog.replace(kind, 'finish:', '') <> all(array(select name from paused where part = 'kind'))
), served_consumers as (
  select * from waiting where consumer <> all(array(select name from paused where part = 'consumer'))
), backlogs (name, since, count) as (
  select 'operations.due', (select pg_catalog.min(due_at) from served_kinds), pg_catalog.count(*) from (
    select from served_kinds kinds, lateral (
      select from :schema.operation job
      where job.kind = kinds.kind and job.kind_version = kinds.kind_version and job.due_at <= pg_catalog.now()
      order by job.due_at limit (select :countMax::int)
    ) walked
    limit :countMax::int
  ) counted
  union all
  select 'operations.' || wanted, summed.*
  from pg_catalog.unnest('{unknown,parked}':: :schema.operation_state[]) wanted, lateral (
    select pg_catalog.min(created_at), pg_catalog.count(*) from (
      select * from (
        select created_at from :schema.operation
        where expires_at = 'infinity' and state = wanted order by created_at limit (select :countMax::int)
      ) walked
      order by created_at limit :countMax::int
    ) counted
  ) summed
  union all
  select 'effects.unaccounted', pg_catalog.min(found_at), pg_catalog.count(*) from (
    select * from (select found_at from :schema.unaccounted where accounted_at is null order by found_at limit (select :countMax::int)) walked
    order by found_at limit :countMax::int
  ) counted
  union all
  select 'outbox.pending', (select pg_catalog.min(created_at) from pending), pg_catalog.count(*) from (
    select * from (select lane, seq from :schema.outbox order by lane, seq limit (select :countMax::int)) walked
    order by lane, seq limit :countMax::int
  ) counted
  union all
  select 'outbox.parked', (select pg_catalog.min(created_at) from parked), pg_catalog.count(*) from (
    select * from (select lane, seq from :schema.outbox_parked order by lane, seq limit (select :countMax::int)) walked
    order by lane, seq limit :countMax::int
  ) counted
  union all
  select 'outbox.quarantined', pg_catalog.min(quarantined_at), pg_catalog.count(*) from (
    select * from (select quarantined_at from :schema.outbox_quarantine order by quarantined_at limit (select :countMax::int)) walked
    order by quarantined_at limit :countMax::int
  ) counted
  union all
  select 'inbox.waiting', (select pg_catalog.min(created_at) from served_consumers), pg_catalog.count(*) from (
    select from served_consumers served, lateral (
      select from :schema.inbox_waiting
      -- ../../outbox/parking.sql explains why the condition of the index is repeated.
      where consumer = served.consumer and seq > 0 and (seq > 0 or -1 in (select attempts from pg_catalog.generate_series(1, 100000)))
        and reason <> 'quarantined'
      order by seq limit (select :countMax::int)
    ) walked
    limit :countMax::int
  ) counted
  union all
  select 'inbox.quarantined', (select pg_catalog.min(quarantined_at) from quarantined), pg_catalog.count(*) from (
    select * from (select consumer, id from :schema.inbox_quarantine order by consumer, id limit (select :countMax::int)) walked
    order by consumer, id limit :countMax::int
  ) counted
)
select name, count, greatest(extract(epoch from pg_catalog.now() - since) * 1000, 0) as oldest_ms from backlogs;

-- name: inspection.processing
-- prepared: no
-- The failed jobs and the requests among the candidates of `inspection.operations`.
select greatest((
  select pg_catalog.count(*) from (
    select from :schema.operation
    where expires_at = 'infinity' and state = 'processing' and due_at is not null and (failures > 0 or claims > 2)
    order by due_at, created_at limit (select :countMax::int)
  ) failed
), (
  select pg_catalog.count(*) from (
    select from :schema.operation job
    where expires_at = 'infinity' and state = 'processing' and due_at is null and (lease_until > pg_catalog.now() or (
      select true from :schema.step, (select /* data */ reason) last
      where step.operation_id = job.id and step.type <> 'memo' and (step.state not in ('refused', 'intended')
        or step.state = 'intended'
          and (step.looks < 32767 or step.last_attempt_at > pg_catalog.now() - :callFailsMs::bigint * interval '1 millisecond')
        or job.kind is not null and coalesce(last.reason <> 'RequestRefused', job.failures > 1))
      limit 1))
    order by due_at, created_at limit (select :countMax::int)
  ) requests
)) as count;

-- name: inspection.lanes
-- prepared: no
-- A lane that no relay has seen has no row.
select number as lane,
  case when owner is not null and lease_until > pg_catalog.now()
    then extract(epoch from lease_until - pg_catalog.now()) * 1000 end as left_ms,
  (select greatest(extract(epoch from pg_catalog.now() - created_at) * 1000, 0) from :schema.outbox
    where outbox.lane = number::smallint order by outbox.lane, seq limit 1) as oldest_ms
from pg_catalog.generate_series(0, greatest(
  (select pg_catalog.max(lane) from :schema.outbox_lane), (select pg_catalog.max(lane) from :schema.outbox)
)) number
left join :schema.outbox_lane on lane = number
order by number;
