-- New operations. With a leaseMs above 0 the insert is also the first claim; with 0 the job waits for a worker.
-- A job that may be in doubt is left to job.insert_caused. A claim waits for the check of a new server.
-- A claim in a paused kind is busy. `starts` has the start of each stored operation by its id, in milliseconds.
--
-- A batch sends one array for each column (./parameters.ts). Each array is wrapped in a subquery to hide its length. Otherwise
-- the server plans every small batch again, which costs more than running it. `unnest` with several arguments is syntax
-- and always means pg_catalog's.

-- name: job.insert
-- columns: flags, starts
-- Returns a letter for each row: s = stored, b = busy, u = unchecked, d = may be in doubt. Fails as a whole if one of the rows exists.
with given as materialized (
  select place, id, token, key_id, fingerprint, member_digests, kind, payload, trace, has_line, compensates_early,
    coalesce(mode, (:mode:: :schema.operation_fingerprint_mode[])[1]) as mode,
    coalesce(scope, (:scope::text[])[1]) as scope,
    coalesce(version, (:version::integer[])[1]) as version,
    coalesce(lease_ms, (:leaseMs::bigint[])[1]) as lease_ms,
    case when kind is not null
      then pg_catalog.clock_timestamp() + coalesce(due_in_ms, (:dueInMs::bigint[])[1]) * interval '1 millisecond' end as due_at,
    case when kind is not null then coalesce(retention_ms, (:retentionMs::bigint[])[1]) end as retention_ms,
    pg_catalog.pg_try_advisory_xact_lock_shared(key_lock)
      and (coalesce(lease_ms, (:leaseMs::bigint[])[1]) = 0 or :schema.job_is_paused(kind) is not true) as free,
    case when coalesce(lease_ms, (:leaseMs::bigint[])[1]) > 0 and not (select :schema.server_is_open()) then 'u'
      when (select :schema.doubt_is_used()) and :schema.doubt_has_start(id) then 'd' end as obstacle
  from unnest(
    (select :id::uuid[]), (select :keyLock::bigint[]), (select :token::uuid[]),
    (select :mode:: :schema.operation_fingerprint_mode[]), (select :keyId::text[]), (select :fingerprint::bytea[]),
    (select :scope::text[]), (select :kind::text[]), (select :version::integer[]), (select :payload::text[]),
    (select :leaseMs::bigint[]), (select :dueInMs::bigint[]), (select :memberDigests::bytea[]), (select :trace::text[]),
    (select :retentionMs::bigint[]), (select :hasLine::boolean[]), (select :compensatesEarly::boolean[])
  ) with ordinality
    as sent (id, key_lock, token, mode, key_id, fingerprint, scope, kind, version, payload, lease_ms, due_in_ms,
      member_digests, trace, retention_ms, has_line, compensates_early, place)
), stored as (
  insert into :schema.operation (
    id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope, kind, kind_version, payload,
    outcome_version, expires_at, failures, fence, claims, lease_until, due_at, member_digests, trace, retention_ms, compensates_early,
    lined_at)
  select id, token, 'processing', mode, key_id, fingerprint, scope, kind, version, payload,
    0, 'infinity', 0, (lease_ms > 0)::integer, (lease_ms > 0)::integer,
    case when lease_ms > 0 then pg_catalog.clock_timestamp() + lease_ms * interval '1 millisecond' end,
    due_at, member_digests, trace, retention_ms, compensates_early,
    case when has_line then case when due_at <= pg_catalog.clock_timestamp() then due_at else '-infinity' end end
  from given
  where free and obstacle is null and :schema.sees_records()
  order by place
  returning id, created_at
)
select pg_catalog.string_agg(case when free then coalesce(obstacle, 's') else 'b' end, '' order by place) as flags,
  (select pg_catalog.json_object_agg(id, pg_catalog.floor(extract(epoch from created_at) * 1000))::text from stored) as starts
from given;

-- name: job.insert_new
-- columns: flags, starts
-- Skips rows that exist, which is slower. Returns a letter for each row: s = stored, b = busy, u = unchecked, d = may be in doubt, x = expired, e = exists.
with given as materialized (
  select place, id, token, key_id, fingerprint, member_digests, kind, payload, trace, has_line, compensates_early,
    coalesce(mode, (:mode:: :schema.operation_fingerprint_mode[])[1]) as mode,
    coalesce(scope, (:scope::text[])[1]) as scope,
    coalesce(version, (:version::integer[])[1]) as version,
    coalesce(lease_ms, (:leaseMs::bigint[])[1]) as lease_ms,
    case when kind is not null
      then pg_catalog.clock_timestamp() + coalesce(due_in_ms, (:dueInMs::bigint[])[1]) * interval '1 millisecond' end as due_at,
    case when kind is not null then coalesce(retention_ms, (:retentionMs::bigint[])[1]) end as retention_ms,
    pg_catalog.pg_try_advisory_xact_lock_shared(key_lock)
      and (coalesce(lease_ms, (:leaseMs::bigint[])[1]) = 0 or :schema.job_is_paused(kind) is not true) as free,
    case when coalesce(lease_ms, (:leaseMs::bigint[])[1]) > 0 and not (select :schema.server_is_open()) then 'u'
      when (select :schema.doubt_is_used()) and :schema.doubt_has_start(id) then 'd' end as obstacle
  from unnest(
    (select :id::uuid[]), (select :keyLock::bigint[]), (select :token::uuid[]),
    (select :mode:: :schema.operation_fingerprint_mode[]), (select :keyId::text[]), (select :fingerprint::bytea[]),
    (select :scope::text[]), (select :kind::text[]), (select :version::integer[]), (select :payload::text[]),
    (select :leaseMs::bigint[]), (select :dueInMs::bigint[]), (select :memberDigests::bytea[]), (select :trace::text[]),
    (select :retentionMs::bigint[]), (select :hasLine::boolean[]), (select :compensatesEarly::boolean[])
  ) with ordinality
    as sent (id, key_lock, token, mode, key_id, fingerprint, scope, kind, version, payload, lease_ms, due_in_ms,
      member_digests, trace, retention_ms, has_line, compensates_early, place)
), stored as (
  insert into :schema.operation (
    id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope, kind, kind_version, payload,
    outcome_version, expires_at, failures, fence, claims, lease_until, due_at, member_digests, trace, retention_ms, compensates_early,
    lined_at)
  select id, token, 'processing', mode, key_id, fingerprint, scope, kind, version, payload,
    0, 'infinity', 0, (lease_ms > 0)::integer, (lease_ms > 0)::integer,
    case when lease_ms > 0 then pg_catalog.clock_timestamp() + lease_ms * interval '1 millisecond' end,
    due_at, member_digests, trace, retention_ms, compensates_early,
    case when has_line then case when due_at <= pg_catalog.clock_timestamp() then due_at else '-infinity' end end
  from given
  where free and obstacle is null and :schema.sees_records()
  order by place
  on conflict (id) do nothing
  returning id, created_at
)
select pg_catalog.string_agg(
  case
    when stored.id is not null then 's'
    when not given.free then 'b'
    when given.obstacle is not null then given.obstacle
    when (select expires_at <= pg_catalog.clock_timestamp() from :schema.operation where id = given.id) then 'x'
    else 'e'
  end, '' order by given.place) as flags,
  (select pg_catalog.json_object_agg(id, pg_catalog.floor(extract(epoch from created_at) * 1000))::text from stored) as starts
from given
left join stored on stored.id = given.id;

-- name: job.insert_1
-- columns: flags, starts
-- Returns no row if the operation exists, or meets an obstacle that job.insert_new names.
insert into :schema.operation (
  id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope, kind, kind_version, payload,
  outcome_version, expires_at, failures, fence, claims, lease_until, due_at, member_digests, trace, retention_ms, compensates_early,
  lined_at)
select :id::uuid, :token::uuid, 'processing', :mode:: :schema.operation_fingerprint_mode, :keyId::text, :fingerprint::bytea,
  :scope::text, :kind::text, :version::integer, :payload::text,
  0, 'infinity', 0, (:leaseMs::bigint > 0)::integer, (:leaseMs::bigint > 0)::integer,
  case when :leaseMs::bigint > 0 then pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond' end,
  due_at, :memberDigests::bytea, :trace::text, :retentionMs::bigint, :compensatesEarly::boolean,
  case when :hasLine::boolean then case when :dueInMs::bigint = 0 then due_at else '-infinity' end end
from (
  select case when :kind::text is not null then pg_catalog.clock_timestamp() + :dueInMs::bigint * interval '1 millisecond' end as due_at
) timed
where :schema.sees_records() and pg_catalog.pg_try_advisory_xact_lock_shared(:keyLock::bigint)
  and (:leaseMs::bigint = 0 or :schema.job_is_paused(:kind::text) is not true and :schema.server_is_open())
  and not (:schema.doubt_is_used() and :schema.doubt_has_start(:id::uuid))
on conflict (id) do nothing
returning 's' as flags, pg_catalog.json_build_object(id, pg_catalog.floor(extract(epoch from created_at) * 1000))::text as starts;

-- name: job.insert_caused
-- columns: flags
-- Jobs that work starts outside its transaction, and those with a head start. Returns a letter for each row: s = stored, b = busy,
-- e = exists.
select pg_catalog.string_agg(pg_catalog.left(:schema.job_keep_options(:schema.job_enqueue(
  pg_catalog.pg_current_xact_id()::text, id, key_lock, token, mode, key_id, fingerprint, scope, kind, version, payload, due_in_ms,
  member_digests, trace, started_by, retention_ms, causes, parent, parent_start_ms
), id, token, has_line, compensates_early, head_start_ms, null), 1), '' order by place) as flags
from unnest(
  (select :id::uuid[]), (select :keyLock::bigint[]), (select :token::uuid[]),
  (select :mode:: :schema.operation_fingerprint_mode[]), (select :keyId::text[]), (select :fingerprint::bytea[]),
  (select :scope::text[]), (select :kind::text[]), (select :version::integer[]), (select :payload::text[]),
  (select :dueInMs::bigint[]), (select :memberDigests::bytea[]), (select :trace::text[]), (select :startedBy::text[]),
  (select :retentionMs::bigint[]), (select :hasLine::boolean[]), (select :compensatesEarly::boolean[]),
  (select :causes::text[]), (select :parent::uuid[]), (select :parentStartMs::bigint[]), (select :headStartMs::bigint[])
) with ordinality
  as sent (id, key_lock, token, mode, key_id, fingerprint, scope, kind, version, payload, due_in_ms, member_digests, trace,
    started_by, retention_ms, has_line, compensates_early, causes, parent, parent_start_ms, head_start_ms, place)
where :schema.sees_records();

-- name: job.remove_expired
-- prepared: no
delete from :schema.operation
where id = :id::uuid and expires_at <= pg_catalog.clock_timestamp();
