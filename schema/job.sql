-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0005_job.sql
-- Takeovers, failures, hand-backs, parking, acts of people: what happened to an operation, for whoever has to judge it.
-- The first claim and the completion are in the operation's row and write nothing here.
create table :schema.job_event (
  operation_id uuid not null,
  seq bigint not null generated always as identity,
  at timestamptz not null default clock_timestamp(),
  fence bigint not null,
  event text not null,
  detail text,
  constraint job_event_pkey primary key (operation_id, seq),
  constraint job_event_operation_id_fkey foreign key (operation_id) references :schema.operation(id) on delete cascade
);

-- From 0016_undo.sql
create trigger provisional_keep before insert on :schema.job_event for each row when (new.event = any (array['resolved'::text, 'redriven'::text])) execute function :schema.provisional_keep();

-- From 0014_latest.sql
-- The newest job of those that were started for one key with whenExists: latest. It goes with that job.
create table :schema.job_latest (
  series uuid not null,
  job uuid not null,
  -- The earlier runs that were unfinished when the newest was stored. Null: they are found by the range of their ids, which also has
  -- every finished run of the key.
  earlier uuid[],
  constraint job_latest_pkey primary key (series),
  constraint job_latest_job_fkey foreign key (job) references :schema.operation(id) on delete cascade
);

-- From 0014_latest.sql
create index job_latest_job on :schema.job_latest (job);

-- From 0038_runs.sql
create trigger job_latest_moved before update of job on :schema.job_latest for each row execute function :schema.job_latest_moved();

-- From 0037_refused_jobs.sql
create trigger job_unlist_outdated after insert or update on :schema.job_latest for each row execute function :schema.job_unlist_outdated();

-- From 0055_job_turns.sql
-- `allowance` of src/contracts/store/rules/job-limits.ts, with its constants. If there is room, the control is locked.
-- r_opens_at is null while long jobs take all places. r_running has the jobs that take a place, and r_lines their lines.
create or replace function :schema.job_allowance(p_name text, p_every_ms double precision,
    p_concurrency integer, p_now timestamptz, out r_room integer, out r_opens_at timestamptz, out r_running uuid[],
    out r_lines bigint[])
  returns record
  language plpgsql
as $function$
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
  select coalesce(pg_catalog.array_agg(id), '{}'), coalesce(pg_catalog.array_agg(:schema.job_line(scope, true)), '{}')
  into r_running, r_lines
  from :schema.operation where id = any(v_running) and (lease_until > p_now) is true;
  r_room := greatest(0, least(coalesce(p_concurrency - pg_catalog.cardinality(r_running), 2147483647),
    pg_catalog.floor(extract(epoch from least(p_now - v_next_at, interval '40 milliseconds')) * 1000 / nullif(p_every_ms, 0)) + 1));
  r_opens_at := case when r_room > 0 then p_now when v_next_at > p_now - interval '3 seconds' then p_now + interval '500 milliseconds' end;
end
$function$;

-- From 0037_refused_jobs.sql
-- Answers as src/contracts/store/job/cancel.ts describes. p_kind null: any kind. p_actor null: not audited.
-- A cancel also takes a refused job off the list, or reaches the run that a redrive has started for it.
create or replace function :schema.job_cancel(p_id uuid, p_kind text, p_token uuid,
    p_outcome_version integer, p_outcome text, p_retention_ms bigint, p_response bytea, p_response_ms bigint,
    p_dry boolean, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
  v_answer text;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and (expires_at > pg_catalog.clock_timestamp() or coalesce(refused, rerun::text) is not null)
      and (p_kind is null or kind = p_kind)
    for no key update;
  if not found then
    return 'notFound';
  elsif v_job.rerun is not null then
    return :schema.job_cancel(v_job.rerun, p_kind, p_token, p_outcome_version, p_outcome, p_retention_ms, p_response,
      p_response_ms, p_dry, p_actor, p_reason);
  elsif v_job.expires_at < 'infinity' then
    if not p_dry and v_job.refused is not null then
      perform :schema.job_unlist(p_id, p_actor, p_reason);
    end if;
    return case when v_job.kind_version < 0 and v_job.state = 'rejected' then 'cancelled' else 'decided' end;
  end if;
  v_answer := case when v_job.kind is null then 'needsRetry' else 'cancelling' end;
  if v_job.kind_version < 0 then
    return v_answer;
  end if;
  -- Above READ COMMITTED the snapshot may lack a step, so the next owner decides.
  if (v_job.fence = 0 or pg_catalog.current_setting('transaction_isolation') = 'read committed')
    and not exists (select from :schema.step where operation_id = p_id) then
    v_answer := 'cancelled';
  end if;
  if p_dry then
    return v_answer;
  elsif v_answer = 'cancelled' then
    update :schema.operation set kind_version = -kind_version, token = p_token, state = 'rejected',
        outcome_version = p_outcome_version, outcome = p_outcome, response = p_response,
        expires_at = pg_catalog.clock_timestamp() + p_retention_ms * interval '1 millisecond',
        response_expires_at = pg_catalog.clock_timestamp() + p_response_ms * interval '1 millisecond',
        lease_until = null, due_at = null, payload = null, reason = null, resolved = null
      where id = p_id;
  else
    update :schema.operation set kind_version = -kind_version, token = p_token, state = 'processing', claims = 0, failures = 0,
        due_at = case when kind is not null then pg_catalog.clock_timestamp() end,
        lease_until = null, reason = null, resolved = null
      where id = p_id;
  end if;
  insert into :schema.job_event (operation_id, fence, event) values (p_id, v_job.fence, 'cancelled');
  if p_actor is not null then
    insert into :schema.audit (actor, act, subject, reason, detail)
      values (p_actor, 'operation.cancel', p_id::text, p_reason, pg_catalog.json_build_object('operation', v_job.state)::text);
  end if;
  return v_answer;
end
$function$;

-- From 0041_claim_floor.sql
-- The form without p_floor and p_ceiling is for 0.3.0.
create or replace function :schema.job_claim(p_kind text[], p_version integer[], p_lease_ms bigint[],
    p_claims_max integer[], p_may_ahead boolean[], p_limit integer, p_ahead integer, p_ahead_bytes_max integer,
    p_spares_last boolean)
  returns table(r_job :schema.operation, r_lease_ms bigint, r_was_due_at timestamptz,
    r_next_due_at timestamptz, r_has_spared boolean)
  language sql
as $function$
  select r_job, r_lease_ms, r_was_due_at, r_next_due_at, r_has_spared
  from :schema.job_claim(
    p_kind, p_version, p_lease_ms, p_claims_max, p_may_ahead, p_limit, p_ahead, p_ahead_bytes_max, p_spares_last, '-infinity', 'infinity'
  )
$function$;

-- From 0064_poll_floors.sql
-- Claims p_limit due jobs, oldest first or in the turns of their scopes, and then up to p_ahead of the following ones without
-- counting the claim (src/contracts/store/rules/job-prefetch.ts). Looks for the lease of an earlier run only if the job has one.
-- Returns a row for each claimed or parked job, and a last row without a job.
-- It sees only due times from p_floor to p_ceiling. r_entries counts the index entries that the searches for the next one have read.
-- The arguments from p_limited on describe the limits, and p_limit_of has the place in them for each of p_kind.
--
-- A function for the sake of its settings, which also hold in the functions that it calls: plans are made once, and stay right if the
-- table was empty at that time. Each statement has the condition of one index only. `is true` hides the others from the planner.
create or replace function :schema.job_claim(p_kind text[], p_version integer[], p_lease_ms bigint[],
    p_claims_max integer[], p_may_ahead boolean[], p_limit integer, p_ahead integer, p_ahead_bytes_max integer,
    p_spares_last boolean, p_floor timestamptz, p_ceiling timestamptz, p_head_start_ms bigint[] default null::bigint[],
    p_limit_of integer[] default null::integer[], p_limited text[] default null::text[], p_every_ms double precision[] default null::double precision[],
    p_concurrency integer[] default null::integer[], p_per_scope integer[] default null::integer[])
  returns table(r_job :schema.operation, r_lease_ms bigint, r_was_due_at timestamptz,
    r_next_due_at timestamptz, r_has_spared boolean, r_entries bigint, r_turn_at timestamptz, r_limited_since timestamptz)
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set jit to 'off'
as $function$
declare
  -- A variable can bound an index scan. A volatile function cannot.
  v_now timestamptz := pg_catalog.clock_timestamp();
  -- Other workers may have locked the oldest jobs.
  v_among integer := p_limit * 8;
  v_taken integer := 0;
  v_candidate record;
  v_claims integer;
  v_has_crashed boolean;
  v_until timestamptz;
  v_checked record;
  v_name text;
  v_entries bigint := 0;
  v_due_at timestamptz;
  v_places integer[];
  v_allowed record;
  v_turns record;
  -- By the place of the limit. v_used counts its claims, and is null if its control stays as it is.
  v_room integer[];
  v_used integer[];
  v_opens_at timestamptz[];
  v_last_line bigint[];
  v_lined_until timestamptz[];
  v_since timestamptz[];
  -- The running jobs that have a limit, and its place.
  v_ids uuid[];
  v_ids_of integer[];
  -- The jobs whose scopes have the next turns, their places in p_kind, and their lines.
  v_turn_ids uuid[];
  v_turn_places integer[];
  v_turn_lines bigint[];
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
  for v_of in 1 .. coalesce(pg_catalog.cardinality(p_limited), 0) loop
    v_entries := v_entries - pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
    select pg_catalog.min(oldest.due_at), pg_catalog.array_agg(place) filter (where oldest.due_at <= v_now) into v_due_at, v_places
    from pg_catalog.unnest(pg_catalog.array_positions(p_limit_of, v_of)) place
    cross join lateral (
      select job.due_at from :schema.operation job
      where job.kind = p_kind[place] and job.kind_version = p_version[place] and job.due_at between p_floor and p_ceiling
      order by job.due_at limit 1
    ) oldest;
    v_entries := v_entries + pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
    r_limited_since := least(r_limited_since, v_due_at);
    v_room[v_of] := 0;
    v_opens_at[v_of] := v_due_at;
    -- An idle worker locks nothing.
    continue when v_places is null;
    v_allowed := :schema.job_allowance(p_limited[v_of], p_every_ms[v_of], p_concurrency[v_of], v_now);
    v_room[v_of] := v_allowed.r_room;
    v_opens_at[v_of] := v_allowed.r_opens_at;
    r_turn_at := least(r_turn_at, nullif(v_allowed.r_opens_at, v_now));
    continue when v_allowed.r_room = 0;
    v_ids := v_ids || v_allowed.r_running;
    v_ids_of := v_ids_of || pg_catalog.array_fill(v_of, array[pg_catalog.cardinality(v_allowed.r_running)]);
    continue when p_per_scope[v_of] is null;
    -- A claim of no job only asks whether a job is due. It needs one candidate for that.
    v_turns := :schema.job_turns(p_limited[v_of], p_kind, p_version, v_places, p_per_scope[v_of], v_allowed.r_lines,
      greatest(least(p_limit, v_allowed.r_room), 1), p_floor, v_now);
    v_used[v_of] := 0;
    v_last_line[v_of] := v_turns.r_last_line;
    v_lined_until[v_of] := v_turns.r_lined_until;
    v_since[v_of] := v_turns.r_since;
    v_turn_ids := v_turn_ids || v_turns.r_ids;
    v_turn_places := v_turn_places || v_turns.r_places;
    v_turn_lines := v_turn_lines || v_turns.r_lines;
    if v_turns.r_ids is null then
      v_room[v_of] := 0;
      v_opens_at[v_of] := v_now + case when v_turns.r_has_more then 10 else 500 end * interval '1 millisecond';
      r_turn_at := least(r_turn_at, case when v_turns.r_has_more then v_opens_at[v_of] end);
    end if;
  end loop;
  for v_candidate in
    select next.*, p_limit_of[place] as limit_of
    from (
      select oldest.*, place, null::bigint as line, null::bigint as turn
      from unnest(p_kind, p_version) with ordinality as sent (kind, version, place)
      cross join lateral (
        select job.id, job.due_at, job.behind from :schema.operation job
        where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between p_floor and v_now
        order by job.due_at limit v_among
      ) oldest
      where v_room[p_limit_of[place]] is distinct from 0 and p_per_scope[p_limit_of[place]] is null
      union all
      select id, v_since[p_limit_of[place]], null, place, line, turn
      from unnest(v_turn_ids, v_turn_places, v_turn_lines) with ordinality as turns (id, place, line, turn)
      where v_turn_ids is not null
    ) next
    order by coalesce(due_at - p_head_start_ms[place] * interval '1 millisecond', due_at), turn
    -- The backlog of a limited kind must not hide the other kinds.
    limit case when p_limited is null then v_among end
  loop
    exit when v_taken = p_limit;
    continue when v_room[v_candidate.limit_of] = 0;
    if v_candidate.behind is not null then
      continue when (select earlier.lease_until > v_now from :schema.operation earlier where earlier.id = v_candidate.behind);
    end if;
    select job.claims, job.lease_until is not null into v_claims, v_has_crashed
    from :schema.operation job
    where job.id = v_candidate.id and (
      job.state in ('processing', 'unknown') and job.kind = p_kind[v_candidate.place] and job.kind_version = p_version[v_candidate.place]
      and job.due_at <= v_now and (job.lease_until is null or job.lease_until <= v_now)
    ) is true
    for no key update of job skip locked;
    -- The rule of src/contracts/store/rules/job-suspects.ts.
    if p_spares_last and v_claims > 0 and v_claims < p_claims_max[v_candidate.place]
      and (v_claims = p_claims_max[v_candidate.place] - 1 or (v_has_crashed and v_claims >= 2)) then
      r_has_spared := true;
      -- If the next job took the turn, the claim for this one would never find room.
      if v_candidate.limit_of is not null then
        v_room[v_candidate.limit_of] := 0;
      end if;
      continue;
    end if;
    -- A locked job uses up the turn of its scope, or it would hold up all others.
    if v_candidate.line is not null then
      v_last_line[v_candidate.limit_of] := v_candidate.line;
    end if;
    continue when v_claims is null;
    v_taken := v_taken + 1;
    r_lease_ms := p_lease_ms[v_candidate.place];
    if v_claims >= p_claims_max[v_candidate.place] then
      update :schema.operation job set state = 'parked', lease_until = null, due_at = null, reason = 'claims', resolved = null
        where job.id = v_candidate.id returning job.* into r_job;
      insert into :schema.job_event (operation_id, fence, event, detail) values (r_job.id, r_job.fence, 'parked', 'claims');
    else
      v_until := pg_catalog.clock_timestamp() + r_lease_ms * interval '1 millisecond';
      update :schema.operation job set state = 'processing', token = pg_catalog.gen_random_uuid(), fence = job.fence + 1,
          claims = job.claims + 1, lease_until = v_until, due_at = v_until, resolved = null
        where job.id = v_candidate.id returning job.* into r_job;
      if v_candidate.limit_of is not null then
        v_room[v_candidate.limit_of] := v_room[v_candidate.limit_of] - 1;
        v_used[v_candidate.limit_of] := coalesce(v_used[v_candidate.limit_of], 0) + 1;
        v_ids := v_ids || v_candidate.id;
        v_ids_of := v_ids_of || v_candidate.limit_of;
      end if;
      -- The first claim is not a takeover.
      if r_job.fence > 1 then
        insert into :schema.job_event (operation_id, fence, event) values (r_job.id, r_job.fence, 'takenOver');
      end if;
    end if;
    return next;
  end loop;
  if p_ahead > 0 and v_taken = p_limit then
    return query
    select *, null::timestamptz, null::boolean, null::bigint, null::timestamptz, null::timestamptz
    from :schema.job_claim_ahead(
      array(select case when v_room[p_limit_of[place]] is distinct from 0 then kind end from unnest(p_kind) with ordinality sent (kind, place)),
      p_version, p_lease_ms, p_may_ahead, p_head_start_ms, p_ahead, p_ahead_bytes_max, p_floor, v_now);
  end if;
  r_job := null;
  for v_of in 1 .. coalesce(pg_catalog.cardinality(p_limited), 0) loop
    if v_used[v_of] is not null then
      update :schema.control
      set next_at = greatest(next_at, v_now - interval '40 milliseconds') + v_used[v_of] * p_every_ms[v_of] * interval '1 millisecond',
        running = case when coalesce(p_concurrency[v_of], p_per_scope[v_of]) is not null
          then array(select distinct v_ids[place] from pg_catalog.unnest(pg_catalog.array_positions(v_ids_of, v_of)) place) end,
        versions = array(select distinct p_version[place] from pg_catalog.unnest(pg_catalog.array_positions(p_limit_of, v_of)) place),
        per_scope = p_per_scope[v_of], last_line = v_last_line[v_of], lined_until = v_lined_until[v_of]
      where part = 'kind' and name = p_limited[v_of]
      returning case when v_used[v_of] > 0 then greatest(next_at, v_now + interval '10 milliseconds') else v_opens_at[v_of] end
      into v_due_at;
      v_opens_at[v_of] := v_due_at;
    end if;
    r_next_due_at := least(r_next_due_at, v_opens_at[v_of]);
    p_kind := pg_catalog.array_replace(pg_catalog.array_replace(p_kind, p_limited[v_of], null), 'finish:' || p_limited[v_of], null);
  end loop;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
  select least(r_next_due_at, pg_catalog.min(waiting.due_at)) into r_next_due_at
  from unnest(p_kind, p_version) as sent (kind, version)
  cross join lateral (
    select job.due_at from :schema.operation job
    where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between p_floor and p_ceiling
    order by job.due_at limit 1
  ) waiting;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - r_entries + v_entries;
  return next;
end
$function$;

-- From 0055_job_turns.sql
-- Claims up to p_ahead of the oldest jobs without counting the claim (src/contracts/store/rules/job-prefetch.ts).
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

-- From 0057_job_family.sql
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
begin
  -- The update does not see a row that has changed since this statement began, and leaves it to the next claim.
  return query
  update :schema.operation job
  set token = p_token, fence = 1, claims = 1, lease_until = v_until, due_at = v_until, resolved = null
  where job.ctid = any(array(
    select free.ctid
    from (
      select ctid from :schema.operation
      where kind = p_kind and kind_version = p_version and due_at between p_floor and v_now
      -- Other workers may have locked the oldest jobs.
      order by due_at limit p_limit + 2000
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

-- From 0005_job.sql
-- Completes what is owned by live leases and locked by nobody. Answers the positions, from 1, of what it completed; null
-- when that is nothing.
create or replace function :schema.job_complete(p_id uuid[], p_token uuid[], p_fence bigint[],
    p_state :schema.operation_state[], p_outcome_version smallint[], p_outcome text[],
    p_retention_ms bigint[], p_response bytea[], p_response_ms bigint[])
  returns text
  language plpgsql
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
as $function$
declare
  v_done text;
begin
  with mine as materialized (
    select u.* from rows from (
      pg_catalog.unnest(p_id), pg_catalog.unnest(p_token), pg_catalog.unnest(p_fence), pg_catalog.unnest(p_state),
      pg_catalog.unnest(p_outcome_version), pg_catalog.unnest(p_outcome), pg_catalog.unnest(p_retention_ms),
      pg_catalog.unnest(p_response), pg_catalog.unnest(p_response_ms)
    ) with ordinality as u(id, token, fence, state, outcome_version, outcome, retention_ms, response, response_ms, n)
    join :schema.operation o on o.id = u.id and o.token = u.token and o.fence = coalesce(u.fence, p_fence[1])
      and o.state = 'processing' and o.lease_until > pg_catalog.clock_timestamp()
    for no key update of o skip locked
  ), done as (
    update :schema.operation o set lease_until = null, due_at = null, payload = null, reason = null, resolved = null,
        expires_at = pg_catalog.clock_timestamp()
          + coalesce(u.retention_ms, p_retention_ms[1]) * interval '1 millisecond',
        state = coalesce(u.state, p_state[1]),
        outcome_version = coalesce(u.outcome_version, p_outcome_version[1]), outcome = u.outcome, response = u.response,
        response_expires_at = pg_catalog.clock_timestamp() + u.response_ms * interval '1 millisecond'
      from mine u where o.id = u.id
      returning u.n
  )
  select pg_catalog.string_agg(n::text, ',') into v_done from done;
  return v_done;
end
$function$;

-- From 0061_new_server.sql
-- Puts an unfinished operation in doubt. It counts as begun, because the first owner of a job does not read its steps.
-- The doubt of its start is used up, because its key may be used again.
create or replace function :schema.job_doubt(p_id uuid, p_from_ms bigint, p_to_ms bigint,
    p_had_other_id boolean)
  returns void
  language plpgsql
  set enable_seqscan to 'off'
  set jit to 'off'
as $function$
declare
  v_window text;
  v_start bytea := :schema.doubt_id('tick ' || p_id);
begin
  select pg_catalog.json_build_object('fromMs', least(pg_catalog.min(r_from_ms), p_from_ms),
      'toMs', greatest(pg_catalog.max(r_to_ms), p_to_ms),
      'hadOtherId', greatest(pg_catalog.bool_or(r_had_other_id), p_had_other_id))::text
    into v_window from :schema.doubt_of(p_id);
  update :schema.operation set fence = 1 where id = p_id and fence = 0;
  insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result)
    values (p_id, 1, '#restored', -2, 'memo', 'done', 2006, v_window)
    on conflict (operation_id, name) do update set result = excluded.result;
  delete from :schema.doubt where id = v_start;
  perform :schema.doubt_add(p_id::text, p_from_ms, p_to_ms, false);
end
$function$;

-- From 0028_compensation.sql
-- Ends an unfinished operation with an outcome, and fences its owner if it has one. An operation that is parked, or one of
-- whose effects may have happened, is kept: only its proof or a person ends it (I11). So is one that is cancelled or has a
-- stored rejection: its replacement would skip its compensation. Answers ended, kept, decided, missing.
create or replace function :schema.job_end(p_id uuid, p_token uuid, p_state :schema.operation_state,
    p_outcome_version integer, p_outcome text, p_retention_ms bigint, p_detail text)
  returns text
  language plpgsql
as $function$
declare
  v_job :schema.operation;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and expires_at > pg_catalog.clock_timestamp() for no key update;
  if not found then
    return 'missing';
  end if;
  if v_job.state in ('succeeded', 'rejected') then
    return 'decided';
  end if;
  if v_job.state = 'parked' or v_job.kind_version < 0 or exists (select from :schema.step where operation_id = p_id
      and (name = '#rejected' or state = 'unknown' or state = 'intended' and looks < 32767)) then
    return 'kept';
  end if;
  update :schema.operation set state = p_state, token = p_token, outcome_version = p_outcome_version,
      outcome = p_outcome, expires_at = pg_catalog.clock_timestamp() + p_retention_ms * interval '1 millisecond',
      lease_until = null, due_at = null, payload = null, reason = null, resolved = null
    where id = p_id;
  insert into :schema.job_event (operation_id, fence, event, detail)
    values (p_id, v_job.fence, 'replaced', pg_catalog.left(p_detail, 500));
  return 'ended';
end
$function$;

-- From 0034_timeline.sql
-- As the longest form below, without the retention, the doubt and the family. It takes a predicate lock.
create or replace function :schema.job_enqueue(p_xid text, p_id uuid, p_key_lock bigint,
    p_token uuid, p_fingerprint_mode :schema.operation_fingerprint_mode, p_fingerprint_key text,
    p_fingerprint bytea, p_scope text, p_kind text, p_version integer, p_payload text, p_delay_ms bigint,
    p_member_digests bytea, p_trace text, p_started_by text)
  returns text
  language plpgsql
as $function$
declare
  v_expires_at timestamptz;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if pg_catalog.pg_current_xact_id_if_assigned() is distinct from p_xid::xid8 then
    return 'ended';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  select expires_at into v_expires_at from :schema.operation where id = p_id;
  if found then
    if v_expires_at > pg_catalog.clock_timestamp() then
      return 'exists';
    end if;
    delete from :schema.operation where id = p_id and expires_at <= pg_catalog.clock_timestamp();
  end if;
  insert into :schema.operation (id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
    outcome_version, expires_at, fence, due_at, claims, failures, kind, kind_version, payload, member_digests, trace, started_by)
  values (p_id, p_token, 'processing', p_fingerprint_mode, p_fingerprint_key, p_fingerprint,
    p_scope, 0, 'infinity', 0,
    case when p_kind is not null then pg_catalog.clock_timestamp() + p_delay_ms * interval '1 millisecond' end,
    0, 0, p_kind, p_version, p_payload, p_member_digests, p_trace, p_started_by)
  on conflict (id) do nothing;
  return case when found then 'stored' else 'exists' end;
end
$function$;

-- From 0056_restore.sql
-- As the longest form below, without the family.
create or replace function :schema.job_enqueue(p_xid text, p_id uuid, p_key_lock bigint,
    p_token uuid, p_fingerprint_mode :schema.operation_fingerprint_mode, p_fingerprint_key text,
    p_fingerprint bytea, p_scope text, p_kind text, p_version integer, p_payload text, p_delay_ms bigint,
    p_member_digests bytea, p_trace text, p_started_by text, p_retention_ms bigint)
  returns text
  language plpgsql
as $function$
declare
  v_expires_at timestamptz;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if pg_catalog.pg_current_xact_id_if_assigned() is distinct from p_xid::xid8 then
    return 'ended';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  if pg_catalog.current_setting('transaction_isolation') = 'serializable' then
    select expires_at into v_expires_at from :schema.operation_find(p_id, true);
  else
    select expires_at into v_expires_at from :schema.operation where id = p_id;
  end if;
  if found then
    if v_expires_at > pg_catalog.clock_timestamp() then
      return 'exists';
    end if;
    delete from :schema.operation where id = p_id and expires_at <= pg_catalog.clock_timestamp();
  end if;
  insert into :schema.operation (id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
    outcome_version, expires_at, fence, due_at, claims, failures, kind, kind_version, payload, member_digests, trace, started_by,
    retention_ms)
  values (p_id, p_token, 'processing', p_fingerprint_mode, p_fingerprint_key, p_fingerprint,
    p_scope, 0, 'infinity', 0,
    case when p_kind is not null then pg_catalog.clock_timestamp() + p_delay_ms * interval '1 millisecond' end,
    0, 0, p_kind, p_version, p_payload, p_member_digests, p_trace, p_started_by, p_retention_ms)
  on conflict (id) do nothing;
  if not found then
    return 'exists';
  end if;
  if p_started_by is not null then
    perform :schema.job_inherit_doubt(p_id, p_started_by);
  end if;
  return 'stored';
end
$function$;

-- From 0057_job_family.sql
-- Stores a job in the caller's own transaction, in one write with its digests, trace, starter, retention and family, and
-- passes on the doubt of the starter. Every kind of attempt takes or asks for the key's lock. A transaction that holds it
-- may or may not commit, so it is not known yet whether the job exists (B27).
-- Takes no predicate lock, which would fail SERIALIZABLE transactions with unrelated keys.
-- Answers stored, exists, busy, ended (it is not the transaction that asked for p_xid).
create or replace function :schema.job_enqueue(p_xid text, p_id uuid, p_key_lock bigint,
    p_token uuid, p_fingerprint_mode :schema.operation_fingerprint_mode, p_fingerprint_key text,
    p_fingerprint bytea, p_scope text, p_kind text, p_version integer, p_payload text, p_delay_ms bigint,
    p_member_digests bytea, p_trace text, p_started_by text, p_retention_ms bigint, p_causes text,
    p_parent uuid, p_parent_start_ms bigint)
  returns text
  language plpgsql
as $function$
declare
  v_expires_at timestamptz;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if pg_catalog.pg_current_xact_id_if_assigned() is distinct from p_xid::xid8 then
    return 'ended';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  if pg_catalog.current_setting('transaction_isolation') = 'serializable' then
    select expires_at into v_expires_at from :schema.operation_find(p_id, true);
  else
    select expires_at into v_expires_at from :schema.operation where id = p_id;
  end if;
  if found then
    if v_expires_at > pg_catalog.clock_timestamp() then
      return 'exists';
    end if;
    delete from :schema.operation where id = p_id and expires_at <= pg_catalog.clock_timestamp();
  end if;
  if p_parent is not null and p_parent::text is distinct from p_started_by then
    p_causes := pg_catalog.concat_ws(' ', p_causes, (select causes from :schema.operation_find(p_parent, false)));
  end if;
  insert into :schema.operation (id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
    outcome_version, expires_at, fence, due_at, claims, failures, kind, kind_version, payload, member_digests, trace, started_by,
    retention_ms, causes, parent, parent_start_ms)
  values (p_id, p_token, 'processing', p_fingerprint_mode, p_fingerprint_key, p_fingerprint,
    p_scope, 0, 'infinity', 0,
    case when p_kind is not null then pg_catalog.clock_timestamp() + p_delay_ms * interval '1 millisecond' end,
    0, 0, p_kind, p_version, p_payload, p_member_digests, p_trace, p_started_by, p_retention_ms, p_causes, p_parent,
    p_parent_start_ms)
  on conflict (id) do nothing;
  if not found then
    return 'exists';
  end if;
  -- The table has no page before the first restore, and its size costs less than a look-up.
  if p_started_by is not null and pg_catalog.pg_relation_size(':schema.doubt'::regclass) > 0 then
    perform :schema.job_inherit_doubt(p_id, p_started_by);
  end if;
  return 'stored';
end
$function$;

-- From 0037_refused_jobs.sql
-- The runs of a key share the first 56 bits of their ids.
create or replace function :schema.job_has_newer_run(p_id uuid)
  returns boolean
  language plpgsql
  set enable_seqscan to 'off'
as $function$
begin
  return exists (
    select from :schema.operation run, :schema.operation job
    where job.id = p_id and run.scope = job.scope and run.created_at > job.created_at
      and run.id between (pg_catalog.left(p_id::text, 16) || '00-0000-000000000000')::uuid
        and (pg_catalog.left(p_id::text, 16) || 'ff-ffff-ffffffffffff')::uuid);
end
$function$;

-- From 0056_restore.sql
-- Puts a new job in doubt if its starter is, or if it is a tick of the window. An ordinary start reads only `doubt`, so that
-- at SERIALIZABLE it conflicts with no step. That table is empty until a restore, and a plan from that time must not scan it.
create or replace function :schema.job_inherit_doubt(p_id uuid, p_started_by text)
  returns void
  language plpgsql
  set enable_seqscan to 'off'
  set jit to 'off'
as $function$
declare
  v_starter bytea := :schema.doubt_id(p_started_by);
  v_doubt :schema.doubt;
  v_job :schema.operation;
begin
  select * into v_doubt from :schema.doubt where id in (v_starter, :schema.doubt_id('tick ' || p_id));
  if not found then
    return;
  end if;
  select * into v_job from :schema.operation where id = p_id;
  if p_started_by like '"%' then
    -- The payload holds the job's key, which is often the id of its event. An encrypted one may hold anything.
    v_doubt.had_other_id := v_doubt.had_other_id
      and (v_job.payload !~ '^[[{]' or pg_catalog.strpos(v_job.payload, pg_catalog.btrim(p_started_by, '"')) > 0);
  elsif v_doubt.id = v_starter then
    -- The doubt of an operation may have ended, and its key may have been used again.
    select * into v_doubt.from_ms, v_doubt.to_ms, v_doubt.had_other_id from :schema.doubt_of(p_started_by::uuid);
    -- The key of a child depends on when its parent was started, unless that is a child or a tick (src/domain/job/step/child-keys.ts).
    v_doubt.had_other_id := v_doubt.had_other_id or v_job.payload ~ '^encrypted:|[kK]ey":"child:' and exists (
      select from :schema.operation
      where id = p_started_by::uuid and created_at > pg_catalog.to_timestamp(v_doubt.from_ms / 1000.0)
        and payload !~ '[kK]ey":"(child:|[^"]*@[0-9-]{10}T)');
  end if;
  if v_doubt.from_ms is not null and :schema.job_may_have_run(v_job, v_doubt.from_ms, v_doubt.to_ms) then
    perform :schema.job_doubt(p_id, v_doubt.from_ms, v_doubt.to_ms, v_doubt.had_other_id);
  end if;
end
$function$;

-- From 0025_job_claim.sql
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

-- From 0046_job_limits.sql
-- Null without a kind. A subquery in its place would open the table for those operations too.
create or replace function :schema.job_is_paused(p_kind text)
  returns boolean
  language plpgsql
  stable strict
as $function$
begin
  return exists (select from :schema.control where part = 'kind' and name = p_kind and paused_until > pg_catalog.now());
end
$function$;

-- From 0030_trace.sql
-- As job_keep_digests (0022), and also adds the trace.
-- OLDER RELEASES ONLY: this release does not call it.
create or replace function :schema.job_keep(p_answer text, p_id uuid, p_token uuid,
    p_member_digests bytea, p_trace text)
  returns text
  language plpgsql
as $function$
begin
  if (p_member_digests is not null or p_trace is not null) and p_answer in ('stored', 'started', 'replaced') then
    update :schema.operation set member_digests = coalesce(p_member_digests, member_digests), trace = coalesce(p_trace, trace)
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token;
  end if;
  return p_answer;
end
$function$;

-- From 0022_member_digests.sql
-- Adds the digests to the job that another function has just written with p_token, and passes that function's answer on.
-- The statement that called it cannot see the new row; a volatile function can.
-- OLDER RELEASES ONLY: this release does not call it.
create or replace function :schema.job_keep_digests(p_answer text, p_id uuid, p_token uuid,
    p_member_digests bytea)
  returns text
  language plpgsql
as $function$
begin
  if p_member_digests is not null and p_answer in ('stored', 'started', 'replaced') then
    update :schema.operation set member_digests = p_member_digests
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token;
  end if;
  return p_answer;
end
$function$;

-- From 0055_job_turns.sql
-- Passes the answer of a start on, and gives the job that it has stored its line.
create or replace function :schema.job_keep_line(p_answer text, p_id uuid, p_token uuid, p_has_line boolean)
  returns text
  language plpgsql
as $function$
begin
  if p_has_line and p_answer in ('stored', 'started', 'replaced') then
    update :schema.operation set lined_at = case when due_at <= pg_catalog.clock_timestamp() then due_at else '-infinity' end
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token;
  end if;
  return p_answer;
end
$function$;

-- From 0034_timeline.sql
-- As the longest form below, without the retention, the doubt and the causes.
create or replace function :schema.job_keep_start(p_answer text, p_id uuid, p_token uuid,
    p_member_digests bytea, p_trace text, p_started_by text)
  returns text
  language plpgsql
as $function$
begin
  if pg_catalog.num_nonnulls(p_member_digests, p_trace, p_started_by) > 0 and p_answer in ('started', 'replaced') then
    update :schema.operation
      set member_digests = coalesce(p_member_digests, member_digests), trace = coalesce(p_trace, trace),
        started_by = coalesce(p_started_by, started_by)
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token;
  end if;
  return p_answer;
end
$function$;

-- From 0056_restore.sql
-- As the longest form below, without the causes.
create or replace function :schema.job_keep_start(p_answer text, p_id uuid, p_token uuid,
    p_member_digests bytea, p_trace text, p_started_by text, p_retention_ms bigint)
  returns text
  language plpgsql
as $function$
declare
  v_id uuid;
begin
  if p_answer in ('started', 'replaced') then
    update :schema.operation
      set member_digests = coalesce(p_member_digests, member_digests), trace = coalesce(p_trace, trace),
        started_by = coalesce(p_started_by, started_by), retention_ms = coalesce(p_retention_ms, retention_ms)
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token
      returning id into v_id;
    if v_id is not null and p_started_by is not null then
      perform :schema.job_inherit_doubt(v_id, p_started_by);
    end if;
  end if;
  return p_answer;
end
$function$;

-- From 0057_job_family.sql
-- Adds the digests, trace, starter, retention and causes to the job that another function has just written with p_token,
-- passes on the doubt of the starter, and returns that function's answer.
-- The statement that called it cannot see the new row; a volatile function can.
create or replace function :schema.job_keep_start(p_answer text, p_id uuid, p_token uuid,
    p_member_digests bytea, p_trace text, p_started_by text, p_retention_ms bigint, p_causes text)
  returns text
  language plpgsql
as $function$
declare
  v_id uuid;
begin
  if p_answer in ('started', 'replaced') then
    update :schema.operation
      set member_digests = coalesce(p_member_digests, member_digests), trace = coalesce(p_trace, trace),
        started_by = coalesce(p_started_by, started_by), retention_ms = coalesce(p_retention_ms, retention_ms),
        causes = coalesce(p_causes, causes)
      where id = any(array[p_id, (select job from :schema.job_latest where series = p_id)]) and token = p_token
      returning id into v_id;
    if v_id is not null and p_started_by is not null then
      perform :schema.job_inherit_doubt(v_id, p_started_by);
    end if;
  end if;
  return p_answer;
end
$function$;

-- From 0038_runs.sql
create or replace function :schema.job_latest_moved()
  returns trigger
  language plpgsql
as $function$
begin
  new.earlier := :schema.job_runs(old.series);
  return new;
end
$function$;

-- From 0055_job_turns.sql
-- The line of a scope, which is above 0. Two scopes with the same hash would only share their turns.
-- The index operation_line has it, followed by the due time in UTC. With the plain due time, the planner could take
-- operation_due for the same order, and would read the jobs of all scopes.
create or replace function :schema.job_line(p_scope text, p_is_lined boolean)
  returns bigint
  language sql
  immutable parallel safe
as $function$
  select case when p_is_lined then pg_catalog.hashtextextended(p_scope, 0) & 9223372036854775807 | 1 else 0 end
$function$;

-- From 0055_job_turns.sql
-- Puts due jobs of the kinds and versions at p_places in line: those of line 0, and those that were started without the option.
-- No index has the latter, so it looks among the oldest jobs, and reads every job once that has been due for five seconds.
create or replace function :schema.job_line_up(p_kind text[], p_version integer[],
    p_places integer[], p_lined_until timestamptz, p_floor timestamptz, p_now timestamptz, out r_lined_until timestamptz,
    out r_has_more boolean)
  returns record
  language plpgsql
as $function$
declare
  v_place integer;
  v_read record;
  v_rows tid[];
begin
  r_lined_until := p_now - interval '5 seconds';
  r_has_more := false;
  foreach v_place in array p_places loop
    v_rows := array(
      select ctid from :schema.operation
      where kind = p_kind[v_place] and kind_version = p_version[v_place] and lined_at is not null and due_at is not null
        and :schema.job_line(scope, lined_at = due_at) = 0
        and pg_catalog.timezone('UTC', due_at) between pg_catalog.timezone('UTC', p_floor) and pg_catalog.timezone('UTC', p_now)
      order by pg_catalog.timezone('UTC', due_at) limit 500);
    select pg_catalog.count(*) >= 200 as is_cut, pg_catalog.max(due_at) as until,
      pg_catalog.array_agg(ctid) filter (where lined_at is null) as unlined
    into v_read
    from (
      select ctid, due_at, lined_at from :schema.operation
      where kind = p_kind[v_place] and kind_version = p_version[v_place]
        and due_at > coalesce(p_lined_until, '-infinity') and due_at <= r_lined_until
      order by due_at fetch first 200 rows with ties
    ) unread;
    r_has_more := r_has_more or v_read.is_cut or pg_catalog.cardinality(v_rows) = 500;
    if v_read.is_cut then
      r_lined_until := v_read.until;
    end if;
    v_rows := v_rows || v_read.unlined || array(
      select ctid from (
        select ctid, lined_at from :schema.operation
        where kind = p_kind[v_place] and kind_version = p_version[v_place] and due_at between p_floor and p_now
        order by due_at limit 10
      ) oldest
      where lined_at is null);
    continue when pg_catalog.cardinality(v_rows) = 0;
    update :schema.operation set lined_at = due_at where ctid = any(array(
      select ctid from :schema.operation where ctid = any(v_rows) and (due_at <= p_now) is true for no key update skip locked));
  end loop;
end
$function$;

-- From 0053_listed_payment.sql
-- Takes the answer of job_payment_answer. `ended` becomes `listed` if a call of the job was ever left to a person.
create or replace function :schema.job_listed_answer(p_id uuid, p_answer json, p_is_payment boolean)
  returns json
  language plpgsql
  set enable_seqscan to 'off'
as $function$
begin
  if p_is_payment and p_answer::text = '"ended"' then
    perform from :schema.unaccounted
      where operation_id = p_id and cause <> 'signal' and begun_at = (select created_at from :schema.operation where id = p_id);
    if found then
      return '"listed"';
    end if;
  end if;
  return p_answer;
end
$function$;

-- From 0056_restore.sql
-- Whether an unfinished operation may have run in the window. Only a new job that was due later has not.
create or replace function :schema.job_may_have_run(p_job :schema.operation,
    p_from_ms bigint, p_to_ms bigint)
  returns boolean
  language sql
  stable
as $function$
  select p_job.fence > 0 or :schema.doubt_is_outlasted(p_job.created_at, p_job.due_at, p_from_ms, p_to_ms) is not true
$function$;

-- From 0038_runs.sql
-- Answers as `outdate` in src/contracts/store/job/runs-per-key.ts describes.
create or replace function :schema.job_outdate(p_id uuid, p_if_token uuid, p_replays boolean,
    p_token uuid, p_outcome_version integer, p_outcome text, p_retention_ms bigint, p_by text)
  returns text
  language plpgsql
as $function$
declare
  v_job :schema.operation;
  v_answer text;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and expires_at > pg_catalog.clock_timestamp() for no key update;
  if not found then
    return 'missing';
  elsif v_job.expires_at < 'infinity' then
    return 'decided';
  elsif v_job.token <> p_if_token or v_job.kind_version < 0 or exists (select from :schema.step where operation_id = p_id
      and (name = '#rejected' or state = 'unknown' or state = 'intended' and looks < 32767)) then
    return 'kept';
  end if;
  -- The dry run knows whether the job may have a step, also above READ COMMITTED.
  v_answer := :schema.job_cancel(p_id, null, p_token, p_outcome_version, p_outcome, p_retention_ms, null, null, true, null, null);
  if p_replays and v_answer = 'cancelling' then
    perform :schema.job_cancel(p_id, null, p_token, p_outcome_version, p_outcome, p_retention_ms, null, null, false, null, null);
    update :schema.operation set replaced_by = p_by where id = p_id;
    insert into :schema.job_event (operation_id, fence, event, detail)
      values (p_id, v_job.fence, 'replaced', pg_catalog.left(p_by, 500));
    return 'ended';
  end if;
  -- job_end keeps a parked job.
  if v_job.state = 'parked' then
    update :schema.operation set state = 'processing' where id = p_id;
  end if;
  return :schema.job_end(p_id, p_token, 'rejected', p_outcome_version, p_outcome, p_retention_ms, p_by);
end
$function$;

-- From 0064_poll_floors.sql
-- The oldest due job of each kind and version, and a last row without a kind, which has the dead index entries that were read.
-- A full look jumps through the index from one kind and version to the next. With p_floor_ms it asks only for the given ones,
-- because a jump lands on the oldest entry.
create or replace function :schema.job_overdue(p_floor_ms double precision, p_kind text[],
    p_version integer[])
  returns table(r_kind text, r_version integer, r_due_at timestamptz, r_entries bigint)
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set enable_sort to 'off'
  set jit to 'off'
as $function$
declare
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(null:: :schema.operation)::text || '_due');
  v_entries bigint := pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
  v_floor timestamptz := pg_catalog.to_timestamp(p_floor_ms / 1000);
  v_now timestamptz := pg_catalog.clock_timestamp();
begin
  if v_floor is null then
    select kind, kind_version, due_at into r_kind, r_version, r_due_at
    from :schema.operation where due_at is not null
    order by kind, kind_version, due_at limit 1;
    while r_kind is not null loop
      v_entries := v_entries + 1;
      if r_due_at <= v_now then
        return next;
      end if;
      select kind, kind_version, due_at into r_kind, r_version, r_due_at
      from :schema.operation where due_at is not null and (kind, kind_version) > (r_kind, r_version)
      order by kind, kind_version, due_at limit 1;
    end loop;
  else
    return query
      select sent.kind, sent.version, oldest.due_at, null::bigint
      from unnest(p_kind, p_version) as sent (kind, version), lateral (
        select job.due_at from :schema.operation job
        where job.kind = sent.kind and job.kind_version = sent.version and job.due_at between v_floor and v_now
        order by job.due_at limit 1
      ) oldest;
  end if;
  return query select null::text, null::integer, v_now, pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - v_entries;
end
$function$;

-- From 0052_deliver.sql
-- Takes the answer of job_signal, which has locked the job, and replaces a time-out by the job's end if that is decided.
-- As in src/contracts/store/rules/signal-answer.ts.
create or replace function :schema.job_payment_answer(p_id uuid, p_answer json, p_is_payment boolean,
    p_dry boolean)
  returns json
  language plpgsql
  set enable_seqscan to 'off'
as $function$
declare
  v_job :schema.operation;
begin
  -- The formats of a time-out, plain and encrypted.
  if not p_is_payment or (p_answer ->> 'resultVersion' in ('2003', '3003')) is not true then
    return p_answer;
  end if;
  select * into v_job from :schema.operation where id = p_id;
  if v_job.expires_at < 'infinity' then
    -- The sender acts on an operator's outcome, so no undo may follow.
    if v_job.state = 'parked' then
      v_job.state := case when v_job.not_applied then 'rejected' else 'succeeded' end;
      update :schema.operation set state = v_job.state, payload = null where id = p_id and not p_dry;
    end if;
    return case when v_job.state = 'succeeded' then '"succeeded"' else '"ended"' end;
  elsif v_job.kind_version < 0 or exists (select from :schema.step where operation_id = p_id and name = '#rejected') then
    return '"ended"';
  end if;
  return p_answer;
end
$function$;

-- From 0005_job.sql
-- Makes an unfinished operation that nobody holds due, with nothing counted. Answers redriven, notFound, busy.
create or replace function :schema.job_redrive(p_id uuid, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and state in ('processing', 'unknown', 'parked') for no key update;
  if not found then
    return 'notFound';
  end if;
  if v_job.lease_until > pg_catalog.clock_timestamp() then
    return 'busy';
  end if;
  update :schema.operation set state = 'processing', claims = 0, failures = 0, lease_until = null,
      due_at = case when kind is not null then pg_catalog.clock_timestamp() end
    where id = p_id;
  insert into :schema.job_event (operation_id, fence, event, detail) values (p_id, v_job.fence, 'redriven', p_reason);
  insert into :schema.audit (actor, act, subject, reason, detail)
    values (p_actor, 'operation.redrive', p_id::text, p_reason, pg_catalog.json_build_object(
      'operation', v_job.state, 'claims', v_job.claims, 'failures', v_job.failures, 'reason', v_job.reason)::text);
  return 'redriven';
end
$function$;

-- From 0005_job.sql
-- Renews leases that are live and whose rows nobody has locked. Answers as job_complete does.
create or replace function :schema.job_renew(p_id uuid[], p_token uuid[], p_fence bigint[],
    p_lease_ms bigint[])
  returns text
  language plpgsql
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
as $function$
declare
  v_done text;
begin
  with mine as materialized (
    select u.* from rows from (
      pg_catalog.unnest(p_id), pg_catalog.unnest(p_token), pg_catalog.unnest(p_fence), pg_catalog.unnest(p_lease_ms)
    ) with ordinality as u(id, token, fence, lease_ms, n)
    join :schema.operation o on o.id = u.id and o.token = u.token and o.fence = u.fence and o.state = 'processing'
      and o.lease_until > pg_catalog.clock_timestamp()
    for no key update of o skip locked
  ), done as (
    update :schema.operation o set lease_until = pg_catalog.clock_timestamp() + u.lease_ms * interval '1 millisecond',
        due_at = case when o.kind is not null then pg_catalog.clock_timestamp() + u.lease_ms * interval '1 millisecond' end
      from mine u where o.id = u.id
      returning u.n
  )
  select pg_catalog.string_agg(n::text, ',') into v_done from done;
  return v_done;
end
$function$;

-- From 0008_replace.sql
-- Gives a job that nobody has claimed yet new content. p_delay_ms null: it stays due when it was. The lock of the key is
-- taken as by enqueue. Answers replaced, started (it was claimed before, is finished, or is another kind's), missing, busy.
create or replace function :schema.job_replace(p_id uuid, p_key_lock bigint, p_token uuid,
    p_fingerprint_mode :schema.operation_fingerprint_mode, p_fingerprint_key text, p_fingerprint bytea,
    p_kind text, p_version integer, p_payload text, p_delay_ms bigint)
  returns text
  language plpgsql
as $function$
declare
  v_job :schema.operation;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and expires_at > pg_catalog.clock_timestamp() for no key update;
  if not found then
    return 'missing';
  end if;
  if v_job.state <> 'processing' or v_job.fence <> 0 or v_job.kind is distinct from p_kind then
    return 'started';
  end if;
  update :schema.operation set token = p_token, fingerprint_mode = p_fingerprint_mode,
      fingerprint_key = p_fingerprint_key, fingerprint = p_fingerprint, kind_version = p_version, payload = p_payload,
      due_at = coalesce(pg_catalog.clock_timestamp() + p_delay_ms * interval '1 millisecond', due_at)
    where id = p_id;
  insert into :schema.job_event (operation_id, fence, event) values (p_id, 0, 'replaced');
  return 'replaced';
end
$function$;

-- From 0057_job_family.sql
-- Answers as `rerun` in src/contracts/store/effect/refused-work.ts, and copies the family to the new run.
-- The key's lock keeps a start with `latest` out.
create or replace function :schema.job_rerun(p_id uuid, p_run uuid, p_series uuid,
    p_key_lock bigint, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
begin
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and refused <> 'half-done' and payload is not null for no key update;
  if not found then
    return 'notFound';
  elsif :schema.job_has_newer_run(p_id) then
    return 'outdated';
  end if;
  update :schema.operation set rerun = p_run, expires_at = pg_catalog.clock_timestamp() + (expires_at - refused_at)
    where id = p_id;
  perform :schema.job_unlist(p_id, null, null);
  insert into :schema.operation (id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
    outcome_version, expires_at, fence, due_at, claims, failures, kind, kind_version, payload, member_digests, trace, started_by,
    retention_ms, causes, parent, parent_start_ms)
  values (p_run, pg_catalog.gen_random_uuid(), 'processing', v_job.fingerprint_mode, v_job.fingerprint_key, v_job.fingerprint,
    v_job.scope, 0, 'infinity', 0, pg_catalog.clock_timestamp(), 0, 0, v_job.kind, v_job.kind_version, v_job.payload,
    v_job.member_digests, v_job.trace, v_job.started_by, v_job.retention_ms, v_job.causes, v_job.parent, v_job.parent_start_ms);
  insert into :schema.job_latest (series, job) values (p_series, p_run) on conflict (series) do update set job = excluded.job;
  insert into :schema.job_event (operation_id, fence, event, detail) values (p_run, 0, 'redriven', p_reason);
  insert into :schema.audit (actor, act, subject, reason, detail)
    values (p_actor, 'operation.rerun', p_id::text, p_reason, pg_catalog.json_build_object('run', p_run)::text);
  return 'redriven';
end
$function$;

-- From 0028_compensation.sql
-- Attaches an outcome to an unfinished operation that no owner holds. An operation that is cancelled or has a stored
-- rejection cannot succeed. Answers resolved, decided, notFound, busy.
create or replace function :schema.job_resolve(p_id uuid, p_token uuid, p_state :schema.operation_state,
    p_not_applied boolean, p_outcome_version integer, p_outcome text, p_retention_ms bigint, p_response bytea,
    p_response_ms bigint, p_actor text, p_reason text)
  returns text
  language plpgsql
  set lock_timeout to '2s'
as $function$
declare
  v_job :schema.operation;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  select * into v_job from :schema.operation
    where id = p_id and expires_at > pg_catalog.clock_timestamp() for no key update;
  if not found then
    return 'notFound';
  end if;
  if v_job.state in ('succeeded', 'rejected') then
    return 'decided';
  end if;
  if v_job.lease_until > pg_catalog.clock_timestamp() then
    return 'busy';
  end if;
  if p_state = 'succeeded' and (v_job.kind_version < 0
      or exists (select from :schema.step where operation_id = p_id and name = '#rejected')) then
    return 'decided';
  end if;
  update :schema.operation set state = p_state, token = p_token, not_applied = p_not_applied,
      outcome_version = p_outcome_version, outcome = p_outcome, response = p_response,
      response_expires_at = pg_catalog.clock_timestamp() + p_response_ms * interval '1 millisecond',
      expires_at = pg_catalog.clock_timestamp() + p_retention_ms * interval '1 millisecond',
      lease_until = null, due_at = null, payload = null, reason = null, resolved = null
    where id = p_id;
  insert into :schema.job_event (operation_id, fence, event, detail)
    values (p_id, v_job.fence, 'resolved', case when p_not_applied then 'notApplied' else p_state::text end);
  insert into :schema.audit (actor, act, subject, reason, detail)
    values (p_actor, 'operation.resolve', p_id::text, p_reason, pg_catalog.json_build_object(
      'outcome', p_state, 'notApplied', coalesce(p_not_applied, false), 'operation', v_job.state,
      'claims', v_job.claims, 'failures', v_job.failures, 'reason', v_job.reason)::text);
  return 'resolved';
end
$function$;

-- From 0038_runs.sql
-- The unfinished runs of a key and its newest one, oldest first. An unfinished newest run is last even if the clock was set back.
create or replace function :schema.job_runs(p_series uuid)
  returns uuid[]
  language plpgsql
  stable
  set enable_seqscan to 'off'
as $function$
declare
  v_latest :schema.job_latest;
  v_first uuid := pg_catalog.left(p_series::text, 16) || '00-0000-000000000000';
  v_last uuid := pg_catalog.left(p_series::text, 16) || 'ff-ffff-ffffffffffff';
begin
  select * into v_latest from :schema.job_latest where series = p_series;
  if v_latest.earlier is null then
    v_latest.earlier := array(
      select id from :schema.operation
      where id between v_first and v_last and pg_catalog.substr(id::text, 20, 1) = '0' and state not in ('succeeded', 'rejected'));
  end if;
  return array(
    select id from :schema.operation
    where id = any(v_latest.earlier || p_series || v_latest.job) and (state not in ('succeeded', 'rejected') or id = v_latest.job)
    order by (id = v_latest.job and expires_at = 'infinity') is true, created_at);
end
$function$;

-- From 0054_job_batches.sql
-- Completes the jobs of a batch in its transaction, and raises EO008 unless all of them are still held.
-- It may wait for a renewal. It gives up long before a deadlock with a transaction that cancels several of these jobs.
create or replace function :schema.job_seal_batch(p_xid text, p_retention_ms bigint,
    p_id uuid[], p_token uuid[], p_outcome_version smallint[], p_outcome text[])
  returns void
  language plpgsql
  set lock_timeout to '100ms'
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
as $function$
declare
  v_now timestamptz := pg_catalog.clock_timestamp();
  v_count integer;
begin
  if p_xid is not null and pg_catalog.pg_current_xact_id_if_assigned() is distinct from p_xid::xid8 then
    raise exception 'transaction ended' using errcode = 'EO004';
  end if;
  update :schema.operation job
  set state = 'succeeded', outcome = given.outcome, outcome_version = coalesce(given.version, p_outcome_version[1]),
    expires_at = v_now + p_retention_ms * interval '1 millisecond',
    lease_until = null, due_at = null, payload = null, reason = null, resolved = null
  from unnest(p_id, p_token, p_outcome_version, p_outcome) as given (id, token, version, outcome)
  where job.id = given.id
    and (job.token = coalesce(given.token, p_token[1]) and job.fence = 1 and job.state = 'processing' and job.lease_until > v_now) is true;
  get diagnostics v_count = row_count;
  if v_count < pg_catalog.cardinality(p_id) then
    raise exception 'lease lost' using errcode = 'EO008';
  end if;
end
$function$;

-- From 0049_late_signal.sql
-- Answers in JSON, like src/contracts/store/rules/signal-answer.ts. p_actor null: not audited.
-- A function, because only a statement that begins after the row's lock sees a time-out that was committing.
create or replace function :schema.job_signal(p_id uuid, p_kind text, p_name text,
    p_result text, p_result_version integer, p_signals_max integer, p_dry boolean, p_actor text,
    p_reason text)
  returns json
  language plpgsql
  set lock_timeout to '2s'
  set enable_seqscan to 'off'
as $function$
declare
  v_name text := p_name || '#signal';
  v_job :schema.operation;
  v_answer json;
  v_position integer;
begin
  if not p_dry then
    perform from :schema.operation where id = p_id for no key update;
  end if;
  select * into v_job from :schema.operation where id = p_id and kind = p_kind and expires_at > pg_catalog.clock_timestamp();
  select pg_catalog.json_build_object('result', result, 'resultVersion', result_version) into v_answer
    from :schema.step where operation_id = v_job.id and name = v_name;
  if found then
    return v_answer;
  end if;
  select position into v_position from :schema.step where operation_id = v_job.id and name = p_name;
  select pg_catalog.json_build_object('run', job) into v_answer
    from :schema.job_latest where v_position is null and series = p_id and job <> p_id;
  if found then
    return v_answer;
  elsif v_job.id is null then
    return '"notFound"';
  elsif v_job.expires_at < 'infinity' then
    -- The sender acts on an operator's outcome, so no undo may follow.
    if v_job.state = 'parked' then
      v_job.state := case when v_job.not_applied then 'rejected' else 'succeeded' end;
      update :schema.operation set state = v_job.state, payload = null where id = p_id and not p_dry;
    end if;
    return case when v_job.state = 'succeeded' then '"succeeded"' else '"ended"' end;
  elsif p_name = any(v_job.late_signals) or pg_catalog.cardinality(v_job.late_signals) >= p_signals_max then
    return '"ended"';
  elsif coalesce(
      (select (v_position < 1000) is true from :schema.step where operation_id = p_id and name = '#rejected'),
      v_job.kind_version < 0) then
    update :schema.operation set late_signals = late_signals || p_name where id = p_id and not p_dry;
    return '"ended"';
  elsif v_job.signals >= p_signals_max then
    return '"full"';
  end if;
  if not p_dry then
    -- Above READ COMMITTED the snapshot may lack a time-out. The last clause makes that a conflict, which is retried.
    insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result, verdict)
      values (p_id, v_job.fence, v_name, -1, 'memo', 'done', p_result_version, p_result, 'signal') on conflict do nothing;
    update :schema.operation set signals = coalesce(signals, 0) + 1, resolved = case when lease_until is not null then true end,
        due_at = case when waits_for = v_name and waits_until = due_at then least(due_at, pg_catalog.clock_timestamp()) else due_at end
      where id = p_id;
    insert into :schema.job_event (operation_id, fence, event, detail) values (p_id, v_job.fence, 'resolved', v_name);
    if p_actor is not null then
      insert into :schema.audit (actor, act, subject, reason) values (p_actor, 'operation.signal', p_id || '/' || p_name, p_reason);
    end if;
  end if;
  return case when v_position is null then '"early"' else '"delivered"' end;
end
$function$;

-- From 0047_signal_turn.sql
-- Lets serializable senders go one at a time while an index is so small that they would meet on its pages. Always true.
--
-- An upsert as in operation_find cannot avoid the predicate lock here, because the check of the step's foreign key takes one too.
-- If each sender commits before the next one reads, their conflicts follow the order of their commits, which PostgreSQL accepts.
-- The wait is shorter than the default deadlock_timeout. A sender that gives up only risks a retry.
create or replace function :schema.job_signal_turn()
  returns boolean
  language plpgsql
  set lock_timeout to '750ms'
as $function$
declare
  v_small_bytes constant integer := 2 * 1024 * 1024;
  v_step :schema.step;
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(v_step)::text || '_pkey');
begin
  if pg_catalog.pg_relation_size(v_index) < v_small_bytes then
    perform pg_catalog.pg_advisory_xact_lock(pg_catalog.hashtextextended('effectively-once signal ' || v_index::oid, 0));
  end if;
  return true;
exception when lock_not_available then
  return true;
end
$function$;

-- From 0055_job_turns.sql
-- `inTurns` of src/contracts/store/rules/job-turns.ts: the next p_limit jobs of the kinds and versions at p_places. The caller has
-- locked the control, and p_taken has the line of each running job. r_since is the oldest due time among the jobs, and r_has_more
-- is that of job_line_up. Without a job, r_last_line is the line up to which it has looked.
create or replace function :schema.job_turns(p_name text, p_kind text[], p_version integer[],
    p_places integer[], p_per_scope integer, p_taken bigint[], p_limit integer, p_floor timestamptz,
    p_now timestamptz, out r_ids uuid[], out r_places integer[], out r_lines bigint[], out r_since timestamptz,
    out r_last_line bigint, out r_lined_until timestamptz, out r_has_more boolean)
  returns record
  language plpgsql
  set enable_sort to 'off'
as $function$
declare
  v_after bigint;
  v_next bigint;
  v_has_wrapped boolean;
  v_lines bigint[] := '{}';
  v_from timestamp := pg_catalog.timezone('UTC', p_floor);
  v_to timestamp := pg_catalog.timezone('UTC', p_now);
begin
  select coalesce(last_line, 0), lined_until into v_after, r_lined_until from :schema.control where part = 'kind' and name = p_name;
  select * into r_lined_until, r_has_more from :schema.job_line_up(p_kind, p_version, p_places, r_lined_until, p_floor, p_now);
  r_last_line := v_after;
  v_has_wrapped := v_after = 0;
  -- The bound is for thousands of scopes that are held back at once. The next claim goes on from there.
  for v_step in 1 .. p_limit + 1000 loop
    select pg_catalog.min((
      select :schema.job_line(scope, lined_at = due_at) from :schema.operation
      where kind = p_kind[place] and kind_version = p_version[place] and lined_at is not null and due_at is not null
        and :schema.job_line(scope, lined_at = due_at) > r_last_line and pg_catalog.timezone('UTC', due_at) between v_from and v_to
      order by 1 limit 1))
    into v_next
    from pg_catalog.unnest(p_places) place;
    exit when v_has_wrapped and (v_next is null or v_after > 0 and v_next > v_after);
    v_has_wrapped := v_has_wrapped or v_next is null;
    r_last_line := coalesce(v_next, 0);
    continue when v_next is null or pg_catalog.cardinality(pg_catalog.array_positions(p_taken, v_next)) >= p_per_scope;
    perform from :schema.control where part = 'scope' and name = p_name || ' ' || v_next and held_until > p_now;
    continue when found;
    v_lines := v_lines || v_next;
    exit when pg_catalog.cardinality(v_lines) = p_limit;
  end loop;
  select pg_catalog.array_agg(id), pg_catalog.array_agg(place), pg_catalog.array_agg(line), pg_catalog.min(due_at)
  into r_ids, r_places, r_lines, r_since
  from (
    select head.*, line
    from (
      select line, turn, least(p_limit - pg_catalog.cardinality(v_lines) + 1,
        p_per_scope - pg_catalog.cardinality(pg_catalog.array_positions(p_taken, line))) as room
      from pg_catalog.unnest(v_lines) with ordinality as walked (line, turn)
    ) free
    cross join lateral (
      -- All versions share one line. Otherwise a cancelled job, whose version is negated, would wait for the whole backlog.
      select oldest.*, place, pg_catalog.row_number() over (order by oldest.due_at) as round
      from pg_catalog.unnest(p_places) place
      cross join lateral (
        select job.id, job.due_at from :schema.operation job
        where job.kind = p_kind[place] and job.kind_version = p_version[place] and job.lined_at is not null and job.due_at is not null
          and :schema.job_line(job.scope, job.lined_at = job.due_at) = line and pg_catalog.timezone('UTC', job.due_at) between v_from and v_to
          and (job.behind is null
            or (select earlier.lease_until > p_now from :schema.operation earlier where earlier.id = job.behind) is not true)
        order by pg_catalog.timezone('UTC', job.due_at) limit room
      ) oldest
    ) head
    where round <= room
    order by round, turn limit p_limit
  ) next;
  if r_ids is not null then
    r_last_line := v_after;
  end if;
end
$function$;

-- From 0037_refused_jobs.sql
-- Takes a job off the list of refused ones. Listed calls still need its payload. p_actor null: not audited.
create or replace function :schema.job_unlist(p_id uuid, p_actor text, p_reason text)
  returns boolean
  language plpgsql
  set lock_timeout to '2s'
  set enable_seqscan to 'off'
as $function$
begin
  update :schema.operation set refused = null, refused_at = null, reason = null,
      payload = case when exists (select from :schema.unaccounted where operation_id = p_id) then payload end
    where id = p_id and refused is not null;
  if not found then
    return false;
  end if;
  if p_actor is not null then
    insert into :schema.audit (actor, act, subject, reason) values (p_actor, 'operation.close', p_id::text, p_reason);
  end if;
  return true;
end
$function$;

-- From 0037_refused_jobs.sql
-- A newer run has the last word, also after a purge has removed it.
create or replace function :schema.job_unlist_outdated()
  returns trigger
  language plpgsql
as $function$
begin
  perform :schema.job_unlist(coalesce(old.job, new.series), null, null);
  return null;
end
$function$;

-- From 0014_latest.sql
-- What is wanted now is done after this call: a job that nobody has claimed gets it, and behind any other one a new job is
-- stored, under p_id where p_series is taken. p_wait: for another transaction that decides about the same key.
-- Answers started, replaced, busy, other (the key is another kind's).
create or replace function :schema.job_want_latest(p_series uuid, p_key_lock bigint,
    p_wait boolean, p_id uuid, p_token uuid, p_fingerprint_mode :schema.operation_fingerprint_mode,
    p_fingerprint_key text, p_fingerprint bytea, p_scope text, p_kind text, p_version integer, p_payload text,
    p_delay_ms bigint)
  returns text
  language plpgsql
as $function$
declare
  v_job :schema.operation;
  v_id uuid := p_series;
  v_due_at timestamptz;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if p_wait then
    perform pg_catalog.pg_advisory_xact_lock(p_key_lock);
  elsif not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  v_due_at := pg_catalog.clock_timestamp() + p_delay_ms * interval '1 millisecond';
  select * into v_job from :schema.operation
    where id = coalesce((select job from :schema.job_latest where series = p_series), p_series)
      and expires_at > pg_catalog.clock_timestamp()
    for no key update;
  if v_job.kind is distinct from p_kind and v_job.id is not null then
    return 'other';
  end if;
  if v_job.state = 'processing' and v_job.fence = 0 then
    update :schema.operation set token = p_token, fingerprint_mode = p_fingerprint_mode,
        fingerprint_key = p_fingerprint_key, fingerprint = p_fingerprint, kind_version = p_version, payload = p_payload,
        due_at = v_due_at
      where id = v_job.id;
    insert into :schema.job_event (operation_id, fence, event) values (v_job.id, 0, 'replaced');
    return 'replaced';
  end if;
  delete from :schema.operation where id = p_series and expires_at <= pg_catalog.clock_timestamp();
  if exists (select from :schema.operation where id = p_series) then
    v_id := p_id;
  end if;
  insert into :schema.operation (id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
    outcome_version, expires_at, fence, due_at, claims, failures, kind, kind_version, payload, behind)
  values (v_id, p_token, 'processing', p_fingerprint_mode, p_fingerprint_key, p_fingerprint, p_scope, 0, 'infinity', 0,
    v_due_at, 0, 0, p_kind, p_version, p_payload,
    case when v_job.state not in ('succeeded', 'rejected') then v_job.id end);
  insert into :schema.job_latest (series, job) values (p_series, v_id)
    on conflict (series) do update set job = excluded.job;
  return 'started';
end
$function$;

-- From 0005_job.sql
-- Stores steps of operations that are owned by live leases and locked by nobody. Answers one letter for each: s = stored,
-- e = a step of this name is there, f = not owned, or locked.
create or replace function :schema.job_write_steps(p_id uuid[], p_token uuid[], p_fence bigint[],
    p_name text[], p_position integer[], p_type :schema.step_type[], p_state :schema.step_state[],
    p_result_version smallint[], p_result text[], p_delivery text[], p_request text[], p_request_hash text[],
    p_provider_key text[])
  returns text
  language plpgsql
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
as $function$
declare
  v_flags text;
begin
  with given as materialized (
    select u.id, u.token, coalesce(u.fence, p_fence[1]) as fence, coalesce(u.name, p_name[1]) as name,
      coalesce(u.position, p_position[1]) as position, coalesce(u.type, p_type[1]) as type,
      coalesce(u.state, p_state[1]) as state, coalesce(u.result_version, p_result_version[1]) as result_version,
      u.result, u.delivery, u.request, u.request_hash, u.provider_key, u.n
    from rows from (
      pg_catalog.unnest(p_id), pg_catalog.unnest(p_token), pg_catalog.unnest(p_fence), pg_catalog.unnest(p_name),
      pg_catalog.unnest(p_position), pg_catalog.unnest(p_type), pg_catalog.unnest(p_state),
      pg_catalog.unnest(p_result_version), pg_catalog.unnest(p_result), pg_catalog.unnest(p_delivery),
      pg_catalog.unnest(p_request), pg_catalog.unnest(p_request_hash), pg_catalog.unnest(p_provider_key)
    ) with ordinality as u(id, token, fence, name, position, type, state, result_version, result, delivery, request,
      request_hash, provider_key, n)
  ), mine as materialized (
    select u.n from given u join :schema.operation o on o.id = u.id and o.token = u.token and o.fence = u.fence
      and o.state = 'processing' and o.lease_until > pg_catalog.clock_timestamp()
    for share of o skip locked
  ), stored as (
    insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result, delivery, request,
      request_hash, provider_key, key_generation, attempts, looks, first_attempt_at, last_attempt_at, unknown_since)
    select u.id, u.fence, u.name, u.position, u.type, u.state, u.result_version, u.result, u.delivery, u.request,
      u.request_hash, u.provider_key, case when u.delivery is not null then 0 end,
      case when u.delivery is not null then 1 end, case when u.delivery is not null then 0 end,
      case when u.delivery is not null then pg_catalog.clock_timestamp() end,
      case when u.delivery is not null then pg_catalog.clock_timestamp() end,
      case when u.state = 'unknown' then pg_catalog.clock_timestamp() end
    from given u join mine m on m.n = u.n order by u.n
    on conflict (operation_id, name) do nothing
    returning operation_id, name
  )
  select case when (select count(*) from stored) = pg_catalog.cardinality(p_id)
      then pg_catalog.repeat('s', pg_catalog.cardinality(p_id))
      else (select pg_catalog.string_agg(
          case when s.name is not null then 's' when m.n is null then 'f' else 'e' end, '' order by g.n)
        from given g left join mine m on m.n = g.n
          left join stored s on s.operation_id = g.id and s.name = g.name) end
    into v_flags;
  return v_flags;
end
$function$;

-- From 0032_evidence.sql
-- As the longest form below, without the verdict and the hashes.
create or replace function :schema.job_write_steps(p_id uuid[], p_token uuid[], p_fence bigint[],
    p_name text[], p_position integer[], p_type :schema.step_type[], p_state :schema.step_state[],
    p_result_version smallint[], p_result text[], p_delivery text[], p_request text[], p_request_hash text[],
    p_provider_key text[], p_evidence text[], p_facts text[])
  returns text
  language plpgsql
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
as $function$
declare
  v_flags text;
begin
  with given as materialized (
    select u.id, u.token, coalesce(u.fence, p_fence[1]) as fence, coalesce(u.name, p_name[1]) as name,
      coalesce(u.position, p_position[1]) as position, coalesce(u.type, p_type[1]) as type,
      coalesce(u.state, p_state[1]) as state, coalesce(u.result_version, p_result_version[1]) as result_version,
      u.result, u.delivery, u.request, u.request_hash, u.provider_key, u.evidence, u.facts, u.n
    from rows from (
      pg_catalog.unnest(p_id), pg_catalog.unnest(p_token), pg_catalog.unnest(p_fence), pg_catalog.unnest(p_name),
      pg_catalog.unnest(p_position), pg_catalog.unnest(p_type), pg_catalog.unnest(p_state),
      pg_catalog.unnest(p_result_version), pg_catalog.unnest(p_result), pg_catalog.unnest(p_delivery),
      pg_catalog.unnest(p_request), pg_catalog.unnest(p_request_hash), pg_catalog.unnest(p_provider_key),
      pg_catalog.unnest(p_evidence), pg_catalog.unnest(p_facts)
    ) with ordinality as u(id, token, fence, name, position, type, state, result_version, result, delivery, request,
      request_hash, provider_key, evidence, facts, n)
  ), mine as materialized (
    select u.n from given u join :schema.operation o on o.id = u.id and o.token = u.token and o.fence = u.fence
      and o.state = 'processing' and o.lease_until > pg_catalog.clock_timestamp()
    for share of o skip locked
  ), stored as (
    insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result, delivery, request,
      request_hash, provider_key, evidence, facts, key_generation, attempts, looks, first_attempt_at, last_attempt_at,
      unknown_since)
    select u.id, u.fence, u.name, u.position, u.type, u.state, u.result_version, u.result, u.delivery, u.request,
      u.request_hash, u.provider_key, u.evidence, u.facts, case when u.delivery is not null then 0 end,
      case when u.delivery is not null then 1 end, case when u.delivery is not null then 0 end,
      case when u.delivery is not null then pg_catalog.clock_timestamp() end,
      case when u.delivery is not null then pg_catalog.clock_timestamp() end,
      case when u.state = 'unknown' then pg_catalog.clock_timestamp() end
    from given u join mine m on m.n = u.n order by u.n
    on conflict (operation_id, name) do nothing
    returning operation_id, name
  )
  select case when (select count(*) from stored) = pg_catalog.cardinality(p_id)
      then pg_catalog.repeat('s', pg_catalog.cardinality(p_id))
      else (select pg_catalog.string_agg(
          case when s.name is not null then 's' when m.n is null then 'f' else 'e' end, '' order by g.n)
        from given g left join mine m on m.n = g.n
          left join stored s on s.operation_id = g.id and s.name = g.name) end
    into v_flags;
  return v_flags;
end
$function$;

-- From 0036_left_steps.sql
-- As the longest form below, without the hashes.
create or replace function :schema.job_write_steps(p_id uuid[], p_token uuid[], p_fence bigint[],
    p_name text[], p_position integer[], p_type :schema.step_type[], p_state :schema.step_state[],
    p_result_version smallint[], p_result text[], p_delivery text[], p_request text[], p_request_hash text[],
    p_provider_key text[], p_evidence text[], p_facts text[], p_verdict text[])
  returns text
  language plpgsql
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
as $function$
declare
  v_flags text;
begin
  with given as materialized (
    select u.id, u.token, coalesce(u.fence, p_fence[1]) as fence, coalesce(u.name, p_name[1]) as name,
      coalesce(u.position, p_position[1]) as position, coalesce(u.type, p_type[1]) as type,
      coalesce(u.state, p_state[1]) as state, coalesce(u.result_version, p_result_version[1]) as result_version,
      u.result, u.delivery, u.request, u.request_hash, u.provider_key, u.evidence, u.facts, u.verdict, u.n
    from rows from (
      pg_catalog.unnest(p_id), pg_catalog.unnest(p_token), pg_catalog.unnest(p_fence), pg_catalog.unnest(p_name),
      pg_catalog.unnest(p_position), pg_catalog.unnest(p_type), pg_catalog.unnest(p_state),
      pg_catalog.unnest(p_result_version), pg_catalog.unnest(p_result), pg_catalog.unnest(p_delivery),
      pg_catalog.unnest(p_request), pg_catalog.unnest(p_request_hash), pg_catalog.unnest(p_provider_key),
      pg_catalog.unnest(p_evidence), pg_catalog.unnest(p_facts), pg_catalog.unnest(p_verdict)
    ) with ordinality as u(id, token, fence, name, position, type, state, result_version, result, delivery, request,
      request_hash, provider_key, evidence, facts, verdict, n)
  ), mine as materialized (
    select u.n from given u join :schema.operation o on o.id = u.id and o.token = u.token and o.fence = u.fence
      and o.state = 'processing' and o.lease_until > pg_catalog.clock_timestamp()
    for share of o skip locked
  ), stored as (
    insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result, delivery, request,
      request_hash, provider_key, evidence, facts, verdict, key_generation, attempts, looks, first_attempt_at, last_attempt_at,
      unknown_since)
    select u.id, u.fence, u.name, u.position, u.type, u.state, u.result_version, u.result, u.delivery, u.request,
      u.request_hash, u.provider_key, u.evidence, u.facts, u.verdict, case when u.delivery is not null then 0 end,
      case when u.delivery is not null then 1 end, case when u.delivery is not null then 0 end,
      case when u.delivery is not null then pg_catalog.clock_timestamp() end,
      case when u.delivery is not null then pg_catalog.clock_timestamp() end,
      case when u.state = 'unknown' then pg_catalog.clock_timestamp() end
    from given u join mine m on m.n = u.n order by u.n
    on conflict (operation_id, name) do nothing
    returning operation_id, name
  )
  select case when (select count(*) from stored) = pg_catalog.cardinality(p_id)
      then pg_catalog.repeat('s', pg_catalog.cardinality(p_id))
      else (select pg_catalog.string_agg(
          case when s.name is not null then 's' when m.n is null then 'f' else 'e' end, '' order by g.n)
        from given g left join mine m on m.n = g.n
          left join stored s on s.operation_id = g.id and s.name = g.name) end
    into v_flags;
  return v_flags;
end
$function$;

-- From 0043_call_hashes.sql
-- Stores steps of operations that are owned by live leases and not locked, with their evidence, facts and hashes, and the
-- verdict of a call with `mayStay`. Answers one letter for each: s = stored, e = a step of this name is there,
-- f = not owned, or locked.
create or replace function :schema.job_write_steps(p_id uuid[], p_token uuid[], p_fence bigint[],
    p_name text[], p_position integer[], p_type :schema.step_type[], p_state :schema.step_state[],
    p_result_version smallint[], p_result text[], p_delivery text[], p_request text[], p_request_hash text[],
    p_provider_key text[], p_evidence text[], p_facts text[], p_verdict text[], p_reference_hash bigint[],
    p_id_hash bigint[])
  returns text
  language plpgsql
  set enable_seqscan to 'off'
  set enable_hashjoin to 'off'
  set enable_mergejoin to 'off'
as $function$
declare
  v_flags text;
begin
  with given as materialized (
    select u.id, u.token, coalesce(u.fence, p_fence[1]) as fence, coalesce(u.name, p_name[1]) as name,
      coalesce(u.position, p_position[1]) as position, coalesce(u.type, p_type[1]) as type,
      coalesce(u.state, p_state[1]) as state, coalesce(u.result_version, p_result_version[1]) as result_version,
      u.result, u.delivery, u.request, u.request_hash, u.provider_key, u.evidence, u.facts, u.verdict, u.reference_hash, u.id_hash,
      u.n
    from rows from (
      pg_catalog.unnest(p_id), pg_catalog.unnest(p_token), pg_catalog.unnest(p_fence), pg_catalog.unnest(p_name),
      pg_catalog.unnest(p_position), pg_catalog.unnest(p_type), pg_catalog.unnest(p_state),
      pg_catalog.unnest(p_result_version), pg_catalog.unnest(p_result), pg_catalog.unnest(p_delivery),
      pg_catalog.unnest(p_request), pg_catalog.unnest(p_request_hash), pg_catalog.unnest(p_provider_key),
      pg_catalog.unnest(p_evidence), pg_catalog.unnest(p_facts), pg_catalog.unnest(p_verdict),
      pg_catalog.unnest(p_reference_hash), pg_catalog.unnest(p_id_hash)
    ) with ordinality as u(id, token, fence, name, position, type, state, result_version, result, delivery, request,
      request_hash, provider_key, evidence, facts, verdict, reference_hash, id_hash, n)
  ), mine as materialized (
    select u.n from given u join :schema.operation o on o.id = u.id and o.token = u.token and o.fence = u.fence
      and o.state = 'processing' and o.lease_until > pg_catalog.clock_timestamp()
    for share of o skip locked
  ), stored as (
    insert into :schema.step (operation_id, fence, name, position, type, state, result_version, result, delivery, request,
      request_hash, provider_key, evidence, facts, verdict, reference_hash, id_hash,
      key_generation, attempts, looks, first_attempt_at, last_attempt_at,
      unknown_since)
    select u.id, u.fence, u.name, u.position, u.type, u.state, u.result_version, u.result, u.delivery, u.request,
      u.request_hash, u.provider_key, u.evidence, u.facts, u.verdict, u.reference_hash, u.id_hash,
      case when u.delivery is not null then 0 end,
      case when u.delivery is not null then 1 end, case when u.delivery is not null then 0 end,
      case when u.delivery is not null then pg_catalog.clock_timestamp() end,
      case when u.delivery is not null then pg_catalog.clock_timestamp() end,
      case when u.state = 'unknown' then pg_catalog.clock_timestamp() end
    from given u join mine m on m.n = u.n order by u.n
    on conflict (operation_id, name) do nothing
    returning operation_id, name
  )
  select case when (select count(*) from stored) = pg_catalog.cardinality(p_id)
      then pg_catalog.repeat('s', pg_catalog.cardinality(p_id))
      else (select pg_catalog.string_agg(
          case when s.name is not null then 's' when m.n is null then 'f' else 'e' end, '' order by g.n)
        from given g left join mine m on m.n = g.n
          left join stored s on s.operation_id = g.id and s.name = g.name) end
    into v_flags;
  return v_flags;
end
$function$;
