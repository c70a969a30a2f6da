-- Jobs that are claimed together with others.

-- Claims up to p_ahead of the oldest jobs without counting the claim (src/domain/claim/prefetch.ts).
-- p_kind has null in the place of a kind that may not be claimed now.
create or replace function :schema.job_claim_ahead(p_kind text[], p_version integer[],
    p_lease_ms bigint[], p_may_ahead boolean[], p_head_start_ms bigint[], p_ahead integer, p_bytes_max integer,
    p_floor timestamptz, p_now timestamptz)
  returns table(r_job :schema.operation, r_lease_ms bigint, r_was_due_at timestamptz)
  language plpgsql
as $function$
begin
  return query
  with due as materialized (
    select oldest.*, sent.lease_ms, coalesce(oldest.due_at - p_head_start_ms[place] * interval '1 millisecond', oldest.due_at) as turn
    from unnest(p_kind, p_version, p_lease_ms, p_may_ahead) with ordinality as sent (kind, version, lease_ms, may_ahead, place)
    cross join lateral (
      select job.ctid as row_id, job.due_at,
        sent.may_ahead and job.fence = 0 and job.state = 'processing' and job.behind is null
          and pg_catalog.octet_length(job.payload) <= p_bytes_max
          -- A start with `latest` would often have to wait for the worker.
          and (select false from :schema.job_latest latest where latest.job = job.id limit 1) is null as may_ahead
      from :schema.operation job
      where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between p_floor and p_now
      -- Other workers may have locked the oldest jobs.
      order by job.due_at limit case when sent.may_ahead then p_ahead * 2 else 1 end
    ) oldest
  ), locked as materialized (
    select free.row_id, next.due_at, next.lease_ms, next.turn
    from (
      select * from due
      -- Later jobs must not overtake one that waits for a free slot.
      where turn < coalesce((select pg_catalog.min(turn) from due where may_ahead is not true), 'infinity')
      order by turn
    ) next
    -- The update does not see a row that has changed since this statement began, and leaves it to the next claim.
    cross join lateral (
      select job.ctid as row_id from :schema.operation job where job.ctid = next.row_id for no key update skip locked
    ) free
    limit p_ahead
  ), taken as (
    update :schema.operation job
    set token = pg_catalog.gen_random_uuid(), fence = 1, resolved = null,
      lease_until = pg_catalog.statement_timestamp() + locked.lease_ms * interval '1 millisecond',
      due_at = pg_catalog.statement_timestamp() + locked.lease_ms * interval '1 millisecond'
    from locked where job.ctid = locked.row_id
    returning job as whole, locked.lease_ms, locked.due_at, locked.turn
  )
  select whole, lease_ms, due_at from taken order by turn;
end
$function$;

-- A job with a former due time becomes what it was before its claim. The claim of any other is counted.
-- Answers the positions, from 1, of the jobs that are locked and still unsettled. leases.functions.sql explains the settings.
create or replace function :schema.job_settle_ahead(p_id uuid[], p_token uuid[], p_was_due_at_ms double precision[])
  returns text
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
  set jit to 'off'
as $function$
declare
  v_done text;
begin
  with unsettled as materialized (
    select given.*
    from unnest(p_id, p_token, p_was_due_at_ms) with ordinality as given (id, token, was_due_at_ms, place)
    where (select job.token = given.token and job.claims = 0 and job.lease_until is not null
      from :schema.operation job where job.id = given.id)
  ), free as materialized (
    select unsettled.*
    from unsettled
    cross join lateral (
      select from :schema.operation job
      where job.id = unsettled.id and job.token = unsettled.token and job.fence = 1 and job.claims = 0 and job.lease_until is not null
      for no key update skip locked
    ) locked
  ), settled as (
    update :schema.operation job
    set claims = (was_due_at_ms is null)::integer, fence = (was_due_at_ms is null)::integer,
      lease_until = case when was_due_at_ms is null then job.lease_until end,
      due_at = coalesce(pg_catalog.to_timestamp(was_due_at_ms / 1000), job.due_at)
    from free
    where job.id = free.id and job.id = any(p_id)
  )
  select pg_catalog.string_agg(place::text, ',') into v_done
  from unsettled
  where place not in (select place from free);
  return v_done;
end
$function$;

-- Claims up to p_limit further jobs for a batch, as `claimAlong` of src/contracts/store/job/job-store.ts describes.
-- It has the settings of job_claim, for the same reason.
create or replace function :schema.job_claim_along(p_kind text, p_version integer,
    p_token uuid, p_lease_ms bigint, p_limit integer, p_bytes_max integer, p_floor timestamptz)
  returns table(r_id uuid, r_scope text, r_payload text, r_trace text, r_causes text, r_parent uuid,
    r_parent_start_ms bigint)
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set jit to 'off'
as $function$
declare
  v_now timestamptz := pg_catalog.clock_timestamp();
  v_until timestamptz := v_now + p_lease_ms * interval '1 millisecond';
  v_early tid[] := '{}';
begin
  if :schema.job_has_overtaking(p_floor) then
    v_early := array(
      select r_row from :schema.job_overtaking(p_kind, p_version, 0, 1, p_limit, p_floor, v_now)
      where r_rank < (
        select due_at from :schema.operation
        where kind = p_kind and kind_version = p_version and due_at between p_floor and v_now order by due_at limit 1));
  end if;
  -- The update does not see a row that has changed since this statement began, and leaves it to the next claim.
  return query
  update :schema.operation job
  set token = p_token, fence = 1, claims = 1, lease_until = v_until, due_at = v_until, resolved = null
  where job.ctid = any(array(
    select free.ctid
    from (
      select pg_catalog.unnest(v_early) as ctid
      union all (
        select ctid from :schema.operation
        where kind = p_kind and kind_version = p_version and due_at between p_floor and v_now and ctid <> all(v_early)
        -- Other workers may have locked the oldest jobs.
        order by due_at limit p_limit + 2000)
    ) oldest
    cross join lateral (
      select one.ctid from :schema.operation one
      where one.ctid = oldest.ctid
        and (one.fence = 0 and one.state = 'processing' and one.behind is null and one.due_at <= v_now
          and pg_catalog.octet_length(one.payload) <= p_bytes_max) is true
        and (select true from :schema.job_latest latest where latest.job = one.id limit 1) is null
        and (select true from :schema.job_latest latest where latest.series = one.id) is null
      for no key update of one skip locked
    ) free
    limit p_limit))
  returning job.id, job.scope, job.payload, job.trace, job.causes, job.parent, job.parent_start_ms;
end
$function$;

-- Whether a job is claimed ahead, so that only its worker knows whether it has begun. Every other live lease has a claim.
create or replace function :schema.job_is_ahead(p_id uuid)
  returns boolean
  language plpgsql
  set enable_seqscan to 'off'
as $function$
begin
  return (select claims = 0 and lease_until > pg_catalog.clock_timestamp() from :schema.operation where id = p_id) is true;
end
$function$;
