-- The claims of workers. ./leases.sql explains the order of locks.

-- name: job.claim_due
-- Returns the claimed and the parked jobs, and a last row without an id, which has the columns from `next_due_in_ms` on.
select job.id, job.scope, job.state, job.token, job.fence, job.fingerprint_mode, job.fingerprint_key, job.fingerprint,
  job.kind, job.kind_version, job.payload,
  extract(epoch from job.lease_until - pg_catalog.clock_timestamp()) * 1000 as lease_left_ms,
  extract(epoch from job.due_at - pg_catalog.clock_timestamp()) * 1000 as due_in_ms,
  job.claims, job.failures, job.reason, job.behind, job.trace, job.excused, job.causes, job.parent, job.parent_start_ms,
  job.started_by,
  extract(epoch from pg_catalog.clock_timestamp() - job.waiting_since) * 1000 as waited_ms,
  extract(epoch from pg_catalog.clock_timestamp() - job.created_at) * 1000 as age_ms,
  pg_catalog.floor(extract(epoch from job.created_at) * 1000) as started_at_ms,
  job.compensates, job.compensates_early, job.replaced_by, (select true from :schema.job_latest where series = job.id) as has_runs,
  r_lease_ms as lease_ms, extract(epoch from r_was_due_at) * 1000 as was_due_at_ms,
  extract(epoch from r_next_due_at - pg_catalog.clock_timestamp()) * 1000 as next_due_in_ms, r_has_spared as has_spared,
  r_entries::float8 as entries, extract(epoch from least(r_next_due_at, r_limited_since, pg_catalog.now())) * 1000 as oldest_at_ms,
  extract(epoch from r_turn_at - pg_catalog.now()) * 1000 as turn_in_ms
from :schema.job_claim(
  :kind::text[], :version::integer[], :leaseMs::bigint[], :claimsMax::integer[], :mayPrefetch::boolean[],
  case when :schema.server_is_checked() then :limit::integer end, :prefetch::integer, :prefetchBytesMax::integer, :sparesLast::boolean,
  coalesce(pg_catalog.to_timestamp(:lowWaterMarkMs::float8 / 1000), '-infinity'),
  coalesce(pg_catalog.now() + :sightMs::integer * interval '1 millisecond', 'infinity'),
  :headStartMs::bigint[], :limitOf::integer[], :limited::text[], :everyMs::float8[], :concurrency::integer[],
  :perScope::integer[]
) taken
cross join lateral (select (taken.r_job).*) job
where (select :schema.refuse_copy());

-- name: job.claim_along
select r_id as id, r_scope as scope, r_payload as payload, r_trace as trace, r_causes as causes, r_parent as parent,
  r_parent_start_ms as parent_start_ms
from :schema.job_claim_along(
  :kind::text, :version::integer, :token::uuid, :leaseMs::bigint, :limit::integer, :bytesMax::integer,
  coalesce(pg_catalog.to_timestamp(:lowWaterMarkMs::float8 / 1000), '-infinity')
);

-- name: job.settle_prefetched
-- columns: done
select :schema.job_settle_ahead(:id::uuid[], :token::uuid[], :wasDueAtMs::float8[]) as done;
