-- Steps. Every write compares the lease and locks the operation's row against a takeover (order of locks: ./leases.sql).
--
-- A standby that lagged may have the lease without the steps that were stored under it. So a write is also fenced if it lacks a step of
-- `after`.

-- name: job.steps
-- Each request (src/domain/stored/step-reads.ts) gets a row without a name if it has no steps, so that `standby` is always there.
-- A former primary that only reads lacks the newest steps as a standby does. A restored server gives out the same `xmin` again.
-- `is_left_out` follows `StepsOptions.mayLeaveOut`.
select place,
  case when may_be_stale then pg_catalog.pg_is_in_recovery()
    else pg_catalog.current_setting('transaction_read_only')::boolean end as standby,
  name, position, type, state, case when not is_left_out then result end as result, result_version, fence, delivery,
  case when is_left_out then '' else request end as request, request_hash, is_left_out, provider_key, key_generation, attempts, looks, evidence, facts, may_change, verdict, stamp, is_rest,
  extract(epoch from pg_catalog.clock_timestamp() - first_attempt_at) * 1000 as first_attempt_age_ms,
  extract(epoch from pg_catalog.clock_timestamp() - last_attempt_at) * 1000 as last_attempt_age_ms,
  case when state = 'unknown'
    then extract(epoch from pg_catalog.clock_timestamp() - unknown_since) * 1000 end as unknown_age_ms
from unnest(
  (select :id::uuid[]), (select :name::text[]), (select :mayBeStale::boolean[]), (select :withOutput::boolean[]),
  (select :isReplay::boolean[]), (select :knownFence::bigint[]), (select :knownSum::bigint[]), (select :mayLeaveOut::boolean[])
) with ordinality asked (id, only_name, may_be_stale, with_output, is_replay, known_fence, known_sum, may_leave_out, place)
left join lateral (
  select *, pg_catalog.sum(stamp) filter (where fence < known_fence) over () = known_sum as is_rest,
    may_leave_out and state = 'done' and position >= 0 and result_version in (1, 1001) and bytes > 16384
      and pg_catalog.sum(bytes) over () > 16777216 as is_left_out
  from (
    select name, position, type, state, result, result_version, fence, delivery, request, request_hash, provider_key, key_generation,
      attempts, looks, evidence, facts, may_change, verdict, first_attempt_at, last_attempt_at, unknown_since,
      coalesce(pg_catalog.octet_length(result), 0) + coalesce(pg_catalog.octet_length(request), 0) as bytes,
      case when is_replay and state = 'done' and result_version <> 0 and name not like '#out:%'
        then pg_catalog.hashtextextended(name || ' ' || xmin::text, (pg_catalog.date_part('epoch', created_at) * 1e6)::bigint)
          & 1099511627775 end as stamp
    from :schema.step
    where operation_id = asked.id and (name = only_name) is not false and (name not like '#out:%' or with_output and name = (
      select pg_catalog.max(name) from :schema.step where operation_id = asked.id and name like '#out:%' offset 0))
  ) own
) step on (is_rest and stamp is not null and fence < known_fence) is not true
order by place, position, name;

-- name: job.output
-- Each request gets a row without a name if it has no news. A collation may sort other names into the range.
-- `octet_length` reads no value, so only the rows of the page are fetched.
select place, (select state::text from :schema.operation where id = asked.id) as state, name, result, result_version,
  found = 1000 or found > pg_catalog.count(*) over (partition by place) as is_cut
from unnest((select :id::uuid[]), (select :after::text[]), (select :isSeek::boolean[])) with ordinality asked (id, after, is_seek, place)
left join lateral (
  select name, result, result_version, pg_catalog.count(*) over () as found,
    pg_catalog.sum(pg_catalog.octet_length(result)) over (order by name rows unbounded preceding exclude current row) as bytes_before
  from (
    select name, result, result_version from :schema.step
    where operation_id = asked.id and name <= '#out:9999999999999999' and name like '#out:%' and (asked.is_seek or name <> asked.after)
      and name >= coalesce(case when asked.is_seek then (
        select name from :schema.step
        where operation_id = asked.id and name between '#out:' and asked.after and name like '#out:%'
        order by name desc limit 1) end, asked.after)
    order by name limit 1000
  ) following
) news on coalesce(bytes_before, 0) < :bytesMax::integer
order by place, name;

-- name: job.merge_output
-- prepared: no
-- An erasure or a purge locks the operation first, and must not meet this statement among the steps.
with merged as (
  update :schema.step set result = :result::text, result_version = :resultVersion::smallint
  where operation_id = (select id from :schema.operation where id = :id::uuid for share skip locked)
    and name = :name::text and result is not null
  returning 1
)
delete from :schema.step
where exists (select from merged) and operation_id = :id::uuid and name >= :first::text and name < :name::text and name like '#out:%';

-- name: job.write_step
-- columns: flags
-- Waits for the operation's row. Returns s = stored or e = exists or paused, and no row if the owner is fenced.
with owned as materialized (
  select job.id
  from :schema.operation job
  where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
    and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
    and not exists (
      select from pg_catalog.unnest((select :after::text[])) earlier (name)
      where (select state in ('done', 'refused') from :schema.step where operation_id = :id::uuid and name = earlier.name) is not true)
  for share
), stored as (
  insert into :schema.step (
    operation_id, fence, name, position, type, state, result_version, result, delivery, request, request_hash, provider_key,
    evidence, key_generation, attempts, looks, first_attempt_at, last_attempt_at, unknown_since, facts, verdict,
    reference_hash, id_hash)
  select :id::uuid, :fence::bigint, :name::text, :position::integer, :type:: :schema.step_type, :state:: :schema.step_state,
    :resultVersion::smallint, :result::text, :delivery::text, :request::text, :requestHash::text, :providerKey::text,
    :evidence::text,
    case when :delivery::text is not null then 0 end,
    case when :delivery::text is not null then 1 end,
    case when :delivery::text is not null then 0 end,
    case when :delivery::text is not null
      then coalesce(pg_catalog.to_timestamp(:lostFromMs::float8 / 1000), pg_catalog.clock_timestamp()) end,
    case when :delivery::text is not null
      then coalesce(pg_catalog.to_timestamp(:lostToMs::float8 / 1000), pg_catalog.clock_timestamp()) end,
    case when :state:: :schema.step_state = 'unknown' then pg_catalog.clock_timestamp() end,
    :facts::text, :verdict::text, :referenceHash::bigint, :idHash::bigint
  from owned
  where :schema.job_is_paused(:unlessPaused::text) is not true
  on conflict (operation_id, name) do nothing
  returning 1
)
select case when exists (select from stored) then 's' else 'e' end as flags
from owned;

-- name: job.gate
-- columns: time_limit, xid
-- Follows BEGIN in a step's transaction: limits its time and checks the lease. It locks no row, so renewals go on.
-- Its shared advisory lock only names the step for job.end_frozen.
-- Entering PL/pgSQL costs more than these checks, so the function runs only if one fails. It raises EO008 for a lost lease,
-- and handles the unusual cases that operation.open lists. If the kind `unlessPaused` is paused, the lease counts as lost.
select
  case
    when pg_catalog.current_setting('transaction_timeout', true) = '0'
      and pg_catalog.current_setting('transaction_read_only') = 'off'
      and pg_catalog.current_setting('transaction_deferrable') = 'on'
      and :schema.job_is_paused(:unlessPaused::text) is not true
      and exists (
        select from :schema.operation job
        where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
          and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp())
    then pg_catalog.set_config('transaction_timeout', :timeoutMs::text, true)
    else :schema.step_gate(
      :id::uuid, :token::uuid, case when :schema.job_is_paused(:unlessPaused::text) then -1 else :fence::bigint end, :timeoutMs::text)
  end as time_limit,
  pg_catalog.pg_current_xact_id() as xid
where pg_catalog.pg_try_advisory_xact_lock_shared(:tag::integer, :fence::bigint::integer) is not null;

-- name: job.end_frozen
-- prepared: no
-- Ends the sessions in which steps of earlier fences block a step of this one. The gate's advisory lock identifies both.
with steps as materialized (
  select pid, objid::bigint as fence
  from pg_catalog.pg_locks
  where locktype = 'advisory' and objsubid = 2 and classid = :tag::integer::oid and mode = 'ShareLock' and granted
    and database = (select oid from pg_catalog.pg_database where datname = pg_catalog.current_database())
)
select pg_catalog.pg_terminate_backend(earlier.pid)
from steps earlier
where earlier.fence < :fence::bigint
  and exists (
    select from steps own
    where own.fence = :fence::bigint and earlier.pid = any(pg_catalog.pg_blocking_pids(own.pid)));

-- name: job.seal_step
-- job.seal and job.store_step in one, for the usual step. The function runs only if a check fails, and raises the error
-- that keeps the following COMMIT from running.
insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result, links)
select :id::uuid, :fence::bigint, :name::text, :position::integer, 'transaction', 'done', :resultVersion::smallint, :result::text,
  :links::text
where
  case
    when exists (
      select from pg_catalog.unnest((select :after::text[])) earlier (name)
      where (select state in ('done', 'refused') from :schema.step where operation_id = :id::uuid and name = earlier.name) is not true)
    then :schema.step_seal(:id::uuid, :token::uuid, -1, :transactionId::xid8::text) is not null
    when pg_catalog.pg_current_xact_id_if_assigned() = :transactionId::xid8
      and exists (
        select from :schema.operation job
        where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
          and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
        for share)
    then true
    else :schema.step_seal(:id::uuid, :token::uuid, :fence::bigint, :transactionId::xid8::text) is not null
  end;

-- name: job.seal_answer
-- columns: sealed
-- Follows the seal of a step that carries an answer. Raises EO008 if the effect keeps another one.
with changed as (
  update :schema.step
  set fence = :fence::bigint, state = :state:: :schema.step_state, result = :result::text,
    result_version = :resultVersion::smallint, answered_attempt = :attempt::smallint, request = null, unknown_since = null,
    evidence = :evidence::text, id_hash = :idHash::bigint
  where operation_id = :id::uuid and name = :name::text and delivery is not null
    and (state in ('intended', 'unknown')
      or state = 'done' and provider_key = :overProofOf::text and (answered_attempt is null or answered_attempt = :attempt::smallint))
  returning 1
)
select :schema.step_seal(:id::uuid, :token::uuid, -1, null)
where not exists (select from changed);

-- name: job.seal_batch
-- columns: sealed
select :schema.job_seal_batch(
  :transactionId::text, :retentionMs::bigint, :id::uuid[], :token::uuid[], :outcomeVersion::smallint[], :outcome::text[]
);

-- name: job.link_batch
update :schema.operation job set links = given.links
from unnest((select :id::uuid[]), (select :links::text[])) given (id, links)
where job.id = given.id and job.id = any(:id::uuid[]);

-- name: job.seal
-- columns: sealed
-- Compares the lease and the transaction, and keeps takeovers out until COMMIT. transactionId is null if nothing ran.
select :schema.step_seal(:id::uuid, :token::uuid, :fence::bigint, :transactionId::text);

-- name: job.store_step
insert into :schema.step (
  operation_id, fence, name, position, type, state, result_version, result, delivery, request, request_hash, provider_key,
  key_generation, attempts, looks, first_attempt_at, last_attempt_at, unknown_since)
select :id::uuid, :fence::bigint, :name::text, :position::integer, :type:: :schema.step_type, :state:: :schema.step_state,
  :resultVersion::smallint, :result::text, :delivery::text, :request::text, :requestHash::text, :providerKey::text,
  case when :delivery::text is not null then 0 end,
  case when :delivery::text is not null then 1 end,
  case when :delivery::text is not null then 0 end,
  case when :delivery::text is not null then pg_catalog.clock_timestamp() end,
  case when :delivery::text is not null then pg_catalog.clock_timestamp() end,
  case when :state:: :schema.step_state = 'unknown' then pg_catalog.clock_timestamp() end;
