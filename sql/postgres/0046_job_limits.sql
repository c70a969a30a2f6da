-- 0046_job_limits.sql (postgres)
-- why:        claims knew no pause, no limit across processes, and no order among kinds.
-- lock:       ACCESS EXCLUSIVE on control, catalog only.
-- compatible: yes, the claims of the previous release obey a pause and bring no limits.

-- The use of a kind's limit (src/contracts/store/job-limits.ts).
alter table :schema.control
  -- The next turn. Each claim moves it, and so does a provider's Retry-After.
  add column next_at timestamptz,
  -- The claimed jobs. Those with a live lease take a place.
  add column running uuid[],
  -- The versions that the last claim has asked for.
  add column versions integer[];

-- A role that reads only some columns needs these for `list`.
do $grant$
declare
  v_grantee oid;
begin
  for v_grantee in
    select a.grantee from pg_catalog.pg_attribute as c, pg_catalog.aclexplode(c.attacl) as a
    where c.attrelid = ':schema.control'::regclass and c.attname = 'paused_until' and a.privilege_type = 'SELECT'
  loop
    execute pg_catalog.format('grant select (next_at, versions) on %s to %s', ':schema.control'::regclass,
      case when v_grantee = 0 then 'public' else v_grantee::regrole::text end);
  end loop;
end
$grant$;

-- Null without a kind. A subquery in its place would open the table for those operations too.
create function :schema.job_is_paused(p_kind text) returns boolean language plpgsql stable strict as $job_is_paused$
begin
  return exists (select from :schema.control where part = 'kind' and name = p_kind and paused_until > pg_catalog.now());
end
$job_is_paused$;

-- `allowance` of src/contracts/store/job-limits.ts, with its constants. If there is room, the control is locked.
-- r_opens_at is null while long jobs take all places.
create function :schema.job_allowance(
  p_name text, p_every_ms float8, p_concurrency integer, p_now timestamptz,
  out r_room integer, out r_opens_at timestamptz
) language plpgsql volatile as $job_allowance$
declare
  v_next_at timestamptz;
  v_running uuid[];
begin
  select next_at into v_next_at from :schema.control where part = 'kind' and name = p_name;
  if not found then
    insert into :schema.control (part, name) values ('kind', p_name) on conflict do nothing;
  end if;
  r_room := 0;
  r_opens_at := greatest(v_next_at, p_now + interval '10 milliseconds');
  select next_at, running into v_next_at, v_running
  from :schema.control where part = 'kind' and name = p_name and (next_at > p_now) is not true
  for no key update skip locked;
  if not found then
    return;
  end if;
  -- A statement of its own, so that it sees the leases of the claim that held the lock before.
  v_running := array(
    select held from pg_catalog.unnest(v_running) held
    where (select job.lease_until > p_now from :schema.operation job where job.id = held));
  r_room := greatest(0, least(p_concurrency - pg_catalog.cardinality(v_running),
    pg_catalog.floor(extract(epoch from least(p_now - v_next_at, interval '40 milliseconds')) * 1000 / nullif(p_every_ms, 0)) + 1));
  r_opens_at := case when r_room > 0 then p_now when v_next_at > p_now - interval '3 seconds' then p_now + interval '500 milliseconds' end;
end
$job_allowance$;

-- Counts the claims of p_ids, and returns when the next claim is worth it.
create function :schema.job_use_limit(
  p_name text, p_every_ms float8, p_concurrency integer, p_now timestamptz, p_ids uuid[], p_versions integer[], out r_opens_at timestamptz
) language plpgsql volatile as $job_use_limit$
begin
  update :schema.control
  set next_at = greatest(next_at, p_now - interval '40 milliseconds') + pg_catalog.cardinality(p_ids) * p_every_ms * interval '1 millisecond',
    running = case when p_concurrency is not null then array(
      select distinct held from pg_catalog.unnest(running || p_ids) held
      where (select job.lease_until > p_now from :schema.operation job where job.id = held)) end,
    versions = p_versions
  where part = 'kind' and name = p_name
  returning greatest(next_at, p_now + interval '10 milliseconds') into r_opens_at;
end
$job_use_limit$;

drop function :schema.job_claim(text[], integer[], bigint[], integer[], boolean[], integer, integer, integer, boolean, timestamptz, timestamptz);

-- Claims p_limit due jobs, oldest first, and then up to p_ahead of the following ones without counting the claim
-- (src/contracts/store/job-ahead.ts). Returns a row for each claimed or parked job, and a last row without a job.
-- It sees only due times from p_floor to p_ceiling. r_entries counts the index entries that the search for the next one has read.
-- p_limited, p_every_ms and p_concurrency describe the limits, and p_limit_of has the place in them for each of p_kind.
--
-- A function for the sake of its settings: its plans are made once, and stay right if the table was empty at that time.
-- Each statement has the condition of one index only. `is true` hides the other conditions from the planner.
create function :schema.job_claim(
  p_kind text[], p_version integer[], p_lease_ms bigint[], p_claims_max integer[], p_may_ahead boolean[],
  p_limit integer, p_ahead integer, p_ahead_bytes_max integer, p_spares_last boolean, p_floor timestamptz, p_ceiling timestamptz,
  p_head_start_ms bigint[] default null, p_limit_of integer[] default null,
  p_limited text[] default null, p_every_ms float8[] default null, p_concurrency integer[] default null
) returns table (
  r_job :schema.operation, r_lease_ms bigint, r_was_due_at timestamptz, r_next_due_at timestamptz, r_has_spared boolean,
  r_entries bigint, r_turn_at timestamptz, r_limited_since timestamptz
) language plpgsql volatile
  set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
as $job_claim$
declare
  -- A variable can bound an index scan. A volatile function cannot.
  v_now timestamptz := pg_catalog.clock_timestamp();
  -- Other workers may have locked the oldest jobs.
  v_among integer := p_limit * 8 + p_ahead * 2;
  v_taken integer := 0;
  v_candidate record;
  v_found record;
  v_is_ahead boolean;
  v_until timestamptz;
  v_checked record;
  v_name text;
  v_due_at timestamptz;
  v_allowed record;
  -- By the place of the limit.
  v_room integer[];
  v_opens_at timestamptz[];
  -- The claimed jobs that have a limit, and its place.
  v_ids uuid[];
  v_ids_of integer[];
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(r_job)::text || '_due');
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  -- One statement, because an idle poll pays for each.
  select array(select name from :schema.control where part = 'kind' and paused_until > v_now) as paused,
    :schema.sees_operations(), :schema.replan_if_grown(pg_catalog.pg_typeof(r_job)::text::regclass)
  into v_checked;
  r_has_spared := false;
  foreach v_name in array v_checked.paused loop
    p_kind := pg_catalog.array_replace(pg_catalog.array_replace(p_kind, v_name, null), 'finish:' || v_name, null);
  end loop;
  if p_limited is not null then
    for v_of in 1 .. pg_catalog.cardinality(p_limited) loop
      select pg_catalog.min((
        select job.due_at from :schema.operation job
        where job.kind = p_kind[place] and job.kind_version = p_version[place] and job.due_at between p_floor and p_ceiling
        order by job.due_at limit 1)) into v_due_at
      from pg_catalog.unnest(pg_catalog.array_positions(p_limit_of, v_of)) place;
      r_limited_since := least(r_limited_since, v_due_at);
      v_room[v_of] := 0;
      -- An idle worker locks nothing.
      if v_due_at <= v_now then
        v_allowed := :schema.job_allowance(p_limited[v_of], p_every_ms[v_of], p_concurrency[v_of], v_now);
        v_room[v_of] := v_allowed.r_room;
        v_due_at := v_allowed.r_opens_at;
        r_turn_at := least(r_turn_at, nullif(v_due_at, v_now));
      end if;
      v_opens_at[v_of] := v_due_at;
    end loop;
  end if;
  for v_candidate in
    select oldest.id, sent.*, p_limit_of[place] as limit_of
    from unnest(p_kind, p_version, p_lease_ms, p_claims_max, p_may_ahead) with ordinality
      as sent (kind, version, lease_ms, claims_max, may_ahead, place)
    cross join lateral (
      select job.id, job.due_at from :schema.operation job
      where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between p_floor and v_now
      order by job.due_at limit v_among
    ) oldest
    where v_room[p_limit_of[place]] is distinct from 0
    order by coalesce(oldest.due_at - p_head_start_ms[place] * interval '1 millisecond', oldest.due_at)
    -- The backlog of a limited kind must not hide the other kinds.
    limit case when p_limited is null then v_among end
  loop
    exit when v_taken = p_limit + p_ahead;
    continue when v_room[v_candidate.limit_of] = 0;
    v_is_ahead := v_taken >= p_limit;
    select job.claims, job.due_at,
      v_is_ahead and v_candidate.may_ahead and job.fence = 0 and pg_catalog.octet_length(job.payload) <= p_ahead_bytes_max
        -- A start with `latest` would often have to wait for the worker.
        and (select false from :schema.job_latest latest where latest.job = job.id limit 1) is null as may_ahead
    into v_found
    from :schema.operation job
    where job.id = v_candidate.id and (
      job.state in ('processing', 'unknown') and job.kind = v_candidate.kind and job.kind_version = v_candidate.version
      and job.due_at <= v_now and (job.lease_until is null or job.lease_until <= v_now)
      and (job.behind is null
        or (select earlier.lease_until > v_now from :schema.operation earlier where earlier.id = job.behind) is not true)
    ) is true
    for no key update of job skip locked;
    continue when not found;
    if p_spares_last and v_found.claims > 0 and v_found.claims = v_candidate.claims_max - 1 then
      r_has_spared := true;
      -- If the next job took the turn, the claim for this one would never find room.
      if v_candidate.limit_of is not null then
        v_room[v_candidate.limit_of] := 0;
      end if;
      continue;
    end if;
    -- Later jobs must not overtake this one, which waits for a free slot.
    exit when v_is_ahead and v_found.may_ahead is not true;
    v_taken := v_taken + 1;
    if v_found.claims >= v_candidate.claims_max then
      update :schema.operation job set state = 'parked', lease_until = null, due_at = null, reason = 'claims', resolved = null
        where job.id = v_candidate.id returning job.* into r_job;
      insert into :schema.job_event (operation_id, fence, event, detail) values (r_job.id, r_job.fence, 'parked', 'claims');
    else
      v_until := pg_catalog.clock_timestamp() + v_candidate.lease_ms * interval '1 millisecond';
      update :schema.operation job set state = 'processing', token = pg_catalog.gen_random_uuid(), fence = job.fence + 1,
          claims = job.claims + (not v_is_ahead)::integer, lease_until = v_until, due_at = v_until, resolved = null
        where job.id = v_candidate.id returning job.* into r_job;
      if v_candidate.limit_of is not null then
        v_room[v_candidate.limit_of] := v_room[v_candidate.limit_of] - 1;
        v_ids := v_ids || v_candidate.id;
        v_ids_of := v_ids_of || v_candidate.limit_of;
      end if;
      -- The first claim is not a takeover.
      if r_job.fence > 1 then
        insert into :schema.job_event (operation_id, fence, event) values (r_job.id, r_job.fence, 'takenOver');
      end if;
    end if;
    r_lease_ms := v_candidate.lease_ms;
    r_was_due_at := case when v_is_ahead then v_found.due_at end;
    return next;
  end loop;
  r_job := null;
  if p_limited is not null then
    for v_of in 1 .. pg_catalog.cardinality(p_limited) loop
      if v_of = any(v_ids_of) then
        v_opens_at[v_of] := :schema.job_use_limit(p_limited[v_of], p_every_ms[v_of], p_concurrency[v_of], v_now,
          array(select v_ids[place] from pg_catalog.unnest(pg_catalog.array_positions(v_ids_of, v_of)) place),
          array(select distinct p_version[place] from pg_catalog.unnest(pg_catalog.array_positions(p_limit_of, v_of)) place));
      end if;
      r_next_due_at := least(r_next_due_at, v_opens_at[v_of]);
      p_kind := pg_catalog.array_replace(pg_catalog.array_replace(p_kind, p_limited[v_of], null), 'finish:' || p_limited[v_of], null);
    end loop;
  end if;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
  select least(r_next_due_at, pg_catalog.min(waiting.due_at)) into r_next_due_at
  from unnest(p_kind, p_version) as sent (kind, version)
  cross join lateral (
    select job.due_at from :schema.operation job
    where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between p_floor and p_ceiling
    order by job.due_at limit 1
  ) waiting;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - r_entries;
  return next;
end
$job_claim$;
