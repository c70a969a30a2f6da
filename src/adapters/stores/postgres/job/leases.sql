-- Leases: taking, renewing and ending them. ./steps.sql explains `after`.
--
-- The statements of this folder cannot deadlock with each other or with a step's transaction:
-- * A takeover and a statement over many operations skip locked rows. The store then asks for each skipped row alone.
-- * A statement over one operation holds no lock while it waits for that row. Steps, events and audit rows are always
--   locked after the operation's row.
-- * A step's transaction holds the locks of the user's work. It asks for the operation's row in its last round trip, and can
--   then wait only for statements of the two kinds above.
-- * An insert waits for a concurrent insert of the same key. Inserts go in the order of their ids. A transaction that may
--   keep such a row uncommitted holds the key's advisory lock, which the insert tries without waiting.

-- name: job.find
-- Returns one row without an id if none is unfinished, so that `standby` is always there.
select job.id, job.scope, job.state, job.token, job.fence, job.fingerprint_mode, job.fingerprint_key, job.fingerprint,
  job.member_digests, job.kind, job.kind_version, job.payload,
  extract(epoch from job.lease_until - pg_catalog.clock_timestamp()) * 1000 as lease_left_ms,
  extract(epoch from job.due_at - pg_catalog.clock_timestamp()) * 1000 as due_in_ms,
  job.claims, job.failures, job.reason, job.behind, job.trace, job.excused, job.causes, job.parent, job.parent_start_ms,
  extract(epoch from pg_catalog.clock_timestamp() - job.waiting_since) * 1000 as waited_ms,
  extract(epoch from pg_catalog.clock_timestamp() - job.created_at) * 1000 as age_ms,
  pg_catalog.floor(extract(epoch from job.created_at) * 1000) as started_at_ms,
  job.compensates, job.compensates_early, job.replaced_by, (select true from :schema.job_latest where series = job.id) as has_runs,
  case when job.waits_until = job.due_at then job.waits_for end as waits_for, job.signals, server.standby
from (select pg_catalog.pg_is_in_recovery() as standby) server
left join :schema.operation job on job.id = any(:ids::uuid[]) and job.state in ('processing', 'unknown', 'parked')
  and job.not_applied is null;

-- name: job.take_over
-- columns: state, fence, claims
-- Parks the operation instead if too many of its owners have died. Returns no row if it is held, locked, paused or has changed.
-- An owner that only stores what it has done need not wait for the check of a new server.
with free as materialized (
  select job.id, job.claims >= :claimsMax::integer as parks
  from :schema.operation job
  where job.id = :id::uuid and job.token = :former::uuid and job.state in ('processing', 'unknown')
    and (job.lease_until is null or job.lease_until <= pg_catalog.clock_timestamp()) and :schema.job_is_paused(job.kind) is not true
    and (:onlyStores::boolean or :schema.server_is_checked())
  for no key update skip locked
), taken as (
  update :schema.operation job
  set state = case when parks then 'parked' else 'processing' end:: :schema.operation_state,
    token = case when parks then job.token else :token::uuid end,
    fence = case when parks then job.fence else job.fence + 1 end,
    claims = case when parks then job.claims else job.claims + 1 end,
    lease_until = case when not parks then pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond' end,
    due_at = case when not parks and job.kind is not null
      then pg_catalog.clock_timestamp() + :leaseMs::bigint * interval '1 millisecond' end,
    reason = case when parks then 'claims' else job.reason end,
    resolved = null
  from free
  where job.id = free.id
  returning job.id, job.fence, job.state, job.claims
), logged as (
  insert into :schema.job_event (operation_id, fence, event, detail)
  select id, fence, case when state = 'parked' then 'parked' else 'takenOver' end, case when state = 'parked' then 'claims' end
  from taken
  where state = 'parked' or fence > 1 -- The first claim is not a takeover.
)
select state::text, fence, claims
from taken
union all
select 'parked', fence, claims
from :schema.operation
where id = :id::uuid and token = :former::uuid and state = 'parked' and not exists (select from taken);

-- name: job.renew
-- columns: done
-- Returns the positions, from 1, of the renewed leases. The others are locked or lost.
select :schema.job_renew(:id::uuid[], :token::uuid[], :fence::bigint[], :leaseMs::bigint[]) as done;

-- name: job.held
-- columns: done
-- Returns the positions of the live leases. It takes no lock, so it separates locked leases from lost ones.
select pg_catalog.string_agg(lease.place::text, ',') as done
from unnest((select :id::uuid[]), (select :token::uuid[]), (select :fence::bigint[]))
  with ordinality as lease (id, token, fence, place)
join :schema.operation job on job.id = lease.id and job.token = lease.token and job.fence = lease.fence
  and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp();

-- name: job.complete_1
-- columns: done
-- Waits for the row. Returns no row if the owner is fenced.
update :schema.operation job
set state = :state:: :schema.operation_state, outcome_version = :outcomeVersion::smallint, outcome = :outcome::text,
  expires_at = pg_catalog.clock_timestamp() + :retentionMs::bigint * interval '1 millisecond',
  response = :response::bytea,
  response_expires_at = pg_catalog.clock_timestamp() + :responseMs::bigint * interval '1 millisecond',
  lease_until = null, due_at = null, payload = null, reason = null, resolved = null
where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
  and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
  and not exists (
    select from pg_catalog.unnest((select :after::text[])) earlier (name)
    where (select state in ('done', 'refused') from :schema.step where operation_id = :id::uuid and name = earlier.name) is not true)
returning 1 as done;

-- name: job.release
-- columns: answer
-- Returns no row if the owner is fenced. If an effect was resolved during this lease, the operation is due at once instead
-- of unknown: the owner may have read the effect before the proof came. The same holds for a wait and a signal.
with released as (
  update :schema.operation job
  set state = case when :state:: :schema.operation_state = 'unknown' and job.resolved then 'processing'
      else :state:: :schema.operation_state end,
    due_at = case
      when job.kind is null then null
      when :state:: :schema.operation_state = 'unknown' and job.resolved then pg_catalog.clock_timestamp()
      when :waitsFor::text is not null and job.resolved then pg_catalog.clock_timestamp()
      when :waitsFor::text is not null then pg_catalog.statement_timestamp() + :dueInMs::bigint * interval '1 millisecond'
      else pg_catalog.clock_timestamp() + :dueInMs::bigint * interval '1 millisecond'
    end,
    waits_for = :waitsFor::text,
    waits_until = case when :waitsFor::text is not null
      then pg_catalog.statement_timestamp() + :dueInMs::bigint * interval '1 millisecond' end,
    compensates = coalesce(:compensates::boolean, job.compensates),
    claims = case when :waitsFor::text is null then greatest(job.claims - 1, 0) else 0 end,
    failures = least(coalesce(:counted::integer, job.failures + :failures::integer), 32767),
    excused = coalesce(:excused::integer, job.excused),
    waiting_since = case when :counted::integer is null then job.waiting_since
      else pg_catalog.clock_timestamp() - :waitedMs::bigint * interval '1 millisecond' end,
    reason = pg_catalog.left(:reason::text, 500), lease_until = null, resolved = null
  where job.id = :id::uuid and job.token = :token::uuid and job.fence = :fence::bigint
    and job.state = 'processing' and job.lease_until > pg_catalog.clock_timestamp()
    and not exists (
      select from pg_catalog.unnest((select :after::text[])) earlier (name)
      where (select state in ('done', 'refused') from :schema.step where operation_id = :id::uuid and name = earlier.name) is not true)
  returning job.id, job.fence, job.reason, job.waits_until <> job.due_at as is_due
), replaced as (
  delete from :schema.job_event
  where :repeats::boolean and operation_id = (select id from released)
    and (fence, event) in ((:fence::bigint - 1, 'released'), (:fence::bigint, 'takenOver'))
    and exists (select from :schema.job_event where operation_id = :id::uuid and fence = :fence::bigint - 1 and event = 'released')
)
insert into :schema.job_event (operation_id, fence, event, detail)
select id, fence, :event::text, coalesce(:detail::text, reason)
from released
returning case when (select is_due from released) then 'due' else 'stored' end as answer;
