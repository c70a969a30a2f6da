-- 0064_poll_floors.sql (postgres)
-- why:        under an old snapshot, most polls read the index entries of all rows that had passed since.
-- lock:       none on tables.
-- compatible: yes, the previous release leaves out the new arguments, and names the columns that it reads.

-- The first row of a consumer that is due between p_after and p_now, and not before p_floor_ms. A null floor is a full look.
-- src/adapters/stores/postgres/connection/low-water-marks.ts makes the next floor of r_entries and r_oldest_at.
--
-- A row that is woken or given back is due from its arrival. So r_oldest_at does not pass the arrival of a row of p_held that will
-- wake another, or that may be given back untried.
create function :schema.inbox_front(p_consumer text, p_types text[], p_after timestamptz, p_now timestamptz,
    p_floor_ms double precision, p_held uuid[], out r_due_at timestamptz, out r_entries bigint, out r_oldest_at timestamptz)
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set enable_sort to 'off'
  set jit to 'off'
as $function$
declare
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(null:: :schema.inbox_waiting)::text || '_due');
  v_after timestamptz := greatest(p_after, pg_catalog.to_timestamp(p_floor_ms / 1000));
begin
  -- Before the search, which then sees the follower of a held row that has just ended.
  if p_held <> '{}' then
    select pg_catalog.min(created_at) into r_oldest_at
    from :schema.inbox_waiting where id = any(p_held) and (wakes is not null or attempts = 0);
  end if;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
  select due_at into r_due_at from :schema.inbox_waiting
  where consumer = p_consumer and due_at > v_after and due_at <= p_now
    and (reason <> 'no-handler' or p_types is null or type = any(p_types))
  order by due_at limit 1;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - r_entries;
  r_oldest_at := least(r_oldest_at, r_due_at, p_now);
end
$function$;

drop function :schema.inbox_claim_due(text, uuid, bigint, integer, uuid[], text[], boolean, integer);

-- Reads due rows until it has claimed p_limit, and puts those to sleep that it finds behind another row. It waits for no lock.
-- If it claims nothing, it returns one row with a null r_claimed.
--   r_suspects   it has passed a due row that still has an owner
--   r_more       it has stopped because it put p_sleep_max rows to sleep
--   r_entries, r_oldest_at   those of inbox_front, which also explains the last two arguments
create function :schema.inbox_claim_due(p_consumer text, p_owner uuid,
    p_lease_ms bigint, p_limit integer, p_except uuid[], p_types text[], p_heads_only boolean, p_sleep_max integer,
    p_floor_ms double precision default null, p_held uuid[] default null)
  returns table(r_suspects boolean, r_more boolean, r_claimed :schema.inbox_waiting, r_entries bigint, r_oldest_at timestamptz)
  language plpgsql
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set enable_sort to 'off'
  set plan_cache_mode to 'force_generic_plan'
  set jit to 'off'
as $function$
declare
  v_now timestamptz := pg_catalog.clock_timestamp();
  v_after timestamptz := case when p_heads_only then timestamptz 'epoch' else '1900-01-01 00:00+00' end;
  v_from timestamptz;
  v_row record;
  v_places tid[] := '{}';
  v_wakers uuid[] := '{}';
  v_sleepers uuid[] := '{}';
  -- Not a `for` loop, which reads ahead and would lock rows that it does not claim.
  v_due no scroll cursor for
    select waiting.id, waiting.owner, earlier.id as earlier_id,
      case when waiting.owner is null and (earlier.id is null or earlier.may_wake) then (
        select own.ctid from :schema.inbox_waiting own
        where own.id = waiting.id and (own.owner is null and own.due_at <= v_now) is true
        for update skip locked
      ) end as place
    from :schema.inbox_waiting waiting
    left join lateral (
      -- A handler's transaction deletes its own row and wakes the next. Above READ COMMITTED it would fail if either had changed.
      select previous.id, p_sleep_max > 0 and previous.owner is null and (
        select running.owner from :schema.inbox_waiting running
        where running.consumer = p_consumer and running.ordering_key = previous.ordering_key and running.seq < previous.seq
        order by running.seq desc limit 1
      ) is null as may_wake
      from :schema.inbox_waiting previous
      where p_heads_only and previous.consumer = p_consumer and previous.ordering_key = waiting.ordering_key
        and previous.seq < waiting.seq
      order by previous.seq desc limit 1
    ) earlier on true
    where waiting.consumer = p_consumer and waiting.due_at >= v_from and waiting.due_at <= v_now and waiting.id <> all(p_except)
      and (waiting.reason <> 'no-handler' or p_types is null or waiting.type = any(p_types))
    order by waiting.due_at;
begin
  r_suspects := false;
  r_more := false;
  perform :schema.inbox_wake_handled(p_consumer, p_types);
  select front.r_due_at, front.r_entries, front.r_oldest_at into v_from, r_entries, r_oldest_at
  from :schema.inbox_front(p_consumer, p_types, v_after, v_now, p_floor_ms, p_held) front;
  open v_due;
  while pg_catalog.cardinality(v_places) < p_limit and not r_more loop
    fetch v_due into v_row;
    exit when not found;
    if v_row.place is null then
      r_suspects := r_suspects or v_row.owner is not null and v_row.earlier_id is null;
    elsif v_row.earlier_id is null then
      v_places := v_places || v_row.place;
    else
      perform from :schema.inbox_waiting
      where id = v_row.earlier_id and (owner is null and coalesce(wakes, v_row.id) = v_row.id) is true
      for update skip locked;
      continue when not found;
      v_wakers := v_wakers || v_row.earlier_id;
      v_sleepers := v_sleepers || v_row.id;
      r_more := pg_catalog.cardinality(v_sleepers) >= p_sleep_max;
    end if;
  end loop;
  -- Rows are changed only now, because the cursor would skip a row that this function has changed.
  close v_due;
  if v_places = '{}' then
    return next;
  else
    return query
      update :schema.inbox_waiting waiting
      set due_at = pg_catalog.clock_timestamp() + p_lease_ms * interval '1 millisecond', owner = p_owner, attempts = attempts + 1
      where waiting.ctid = any(v_places)
      returning r_suspects, r_more, waiting, r_entries, least(r_oldest_at, case when wakes is not null then created_at end);
  end if;
  if v_sleepers <> '{}' then
    with linked as (
      update :schema.inbox_waiting set wakes = v_sleepers[pg_catalog.array_position(v_wakers, id)]
      where id = any(v_wakers)
      returning wakes
    )
    select pg_catalog.array_agg(wakes) into v_sleepers from linked;
    update :schema.inbox_waiting set due_at = 'epoch' where id = any(v_sleepers);
  end if;
end
$function$;

drop function :schema.inbox_claim_next(text, uuid, bigint, integer, integer, bigint, integer, integer, uuid[], text[], boolean);

-- Claims the first rows of their keys among those that are due first. With `p_per_key` over 1 it adds the rows behind them.
-- It takes no further row after `p_bytes_max`. If it claims nothing, it returns one row without `claimed`.
--   passed    it has left the due rows to a look at all of them. With `p_may_pass` it also does so if many are in its way.
--   checked   the row is the first of its key, and its message has no mark
--   entries, oldest_at   those of inbox_front, which also explains the last two arguments
create function :schema.inbox_claim_next(p_consumer text, p_owner uuid,
    p_lease_ms bigint, p_limit integer, p_among integer, p_bytes_max bigint, p_per_key integer,
    p_counted integer, p_except uuid[], p_types text[], p_may_pass boolean,
    p_floor_ms double precision default null, p_held uuid[] default null)
  returns table(suspects boolean, passed boolean, checked boolean, claimed :schema.inbox_waiting, entries bigint, oldest_at timestamptz)
  language plpgsql
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set enable_sort to 'off'
  set jit to 'off'
  set plan_cache_mode to 'force_generic_plan'
as $function$
declare
  v_now timestamptz := pg_catalog.clock_timestamp();
  v_from timestamptz;
  v_firsts tid[];
  v_later tid[];
  v_bytes bigint;
begin
  perform :schema.inbox_wake_handled(p_consumer, p_types);
  select r_due_at, r_entries, r_oldest_at into v_from, entries, oldest_at
  from :schema.inbox_front(p_consumer, p_types, 'epoch', v_now, p_floor_ms, p_held);
  select pg_catalog.array_agg(place) filter (where is_free and bytes - size < p_bytes_max),
    coalesce(pg_catalog.bool_or(not is_free), false), pg_catalog.max(bytes)
  into v_firsts, suspects, v_bytes
  from (
    select locked.*, pg_catalog.sum(size) over (rows unbounded preceding) as bytes
    from (
      select own.*
      from (
        select w.ctid as place from :schema.inbox_waiting w
        where w.consumer = p_consumer and w.due_at >= v_from and w.due_at <= v_now
          and (w.reason <> 'no-handler' or p_types is null or w.type = any(p_types))
        order by w.due_at limit p_among
      ) front
      cross join lateral (
        select w.ctid as place, w.owner is null as is_free,
          pg_catalog.octet_length(w.body) + pg_catalog.octet_length(w.transport) as size
        from :schema.inbox_waiting w
        -- `is true` keeps the planner from the index of due rows.
        where w.ctid = front.place and (w.due_at <= v_now) is true and w.id not in (select pg_catalog.unnest(p_except))
          and (w.ordering_key is null or (
            select earlier.seq from :schema.inbox_waiting earlier
            where earlier.consumer = w.consumer and earlier.ordering_key = w.ordering_key and earlier.seq < w.seq
            order by earlier.seq desc limit 1
          ) is null)
        for update of w skip locked
      ) own
      limit p_limit
    ) locked
  ) summed;

  -- A row that is left out here is a gap in its key, and the gate refuses the rows behind it.
  if p_per_key > 1 and pg_catalog.cardinality(v_firsts) < p_limit and v_bytes < p_bytes_max then
    select pg_catalog.array_agg(place) filter (where v_bytes + bytes - size < p_bytes_max) into v_later
    from (
      select locked.*, pg_catalog.sum(size) over (rows unbounded preceding) as bytes
      from (
        select own.*
        from :schema.inbox_waiting head
        cross join lateral (
          select w.ctid as place from :schema.inbox_waiting w
          where w.consumer = head.consumer and w.ordering_key = head.ordering_key and w.seq > head.seq
          order by w.seq limit p_per_key - 1
        ) later
        cross join lateral (
          select w.ctid as place, pg_catalog.octet_length(w.body) + pg_catalog.octet_length(w.transport) as size
          from :schema.inbox_waiting w
          where w.ctid = later.place and w.owner is null and w.attempts = 0 and w.reason = 'behind'
          for update of w skip locked
        ) own
        where head.ctid = any(v_firsts) and head.attempts = 0
        limit p_limit - pg_catalog.cardinality(v_firsts)
      ) locked
    ) summed;
  end if;

  if v_firsts is null or p_may_pass and v_later is null and pg_catalog.cardinality(v_firsts) < p_limit and v_bytes < p_bytes_max then
    passed := (
      select true from :schema.inbox_waiting w
      where w.consumer = p_consumer and w.due_at >= v_from and w.due_at <= v_now
        and (w.reason <> 'no-handler' or p_types is null or w.type = any(p_types))
      order by w.due_at offset case when v_firsts is null then 0 else p_among end limit 1
    ) is not null;
    if v_firsts is null or passed then
      return next;
      return;
    end if;
  end if;

  return query
    update :schema.inbox_waiting w
    set due_at = v_now + p_lease_ms * interval '1 millisecond', owner = p_owner, attempts = w.attempts + p_counted
    where w.ctid = any(v_firsts)
    returning suspects, false, (select true from :schema.inbox mark where mark.id = w.id) is null, w, entries,
      least(oldest_at, case when w.wakes is not null or w.attempts = 0 then w.created_at end);
  if v_later is not null then
    return query
      update :schema.inbox_waiting w
      set due_at = v_now + p_lease_ms * interval '1 millisecond', owner = p_owner, attempts = w.attempts + p_counted
      where w.ctid = any(v_later)
      returning suspects, false, false, w, entries,
        least(oldest_at, case when w.wakes is not null or w.attempts = 0 then w.created_at end);
  end if;
end
$function$;

-- The first parked row of a lane that is due, or else the present. inbox_front explains the rest.
create function :schema.outbox_parked_front(p_lane smallint, p_floor_ms double precision, out r_entries bigint, out r_oldest_at timestamptz)
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set enable_sort to 'off'
  set jit to 'off'
as $function$
declare
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(null:: :schema.outbox_parked)::text || '_due');
  v_floor timestamptz := coalesce(pg_catalog.to_timestamp(p_floor_ms / 1000), '-infinity');
  v_now timestamptz := pg_catalog.clock_timestamp();
begin
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
  select next_at into r_oldest_at from :schema.outbox_parked
  where lane = p_lane and next_at between v_floor and v_now
  order by next_at limit 1;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - r_entries;
  r_oldest_at := coalesce(r_oldest_at, v_now);
end
$function$;

-- The oldest due job of each kind and version, and a last row without a kind, which has the dead index entries that were read.
-- A full look jumps through the index from one kind and version to the next. With p_floor_ms it asks only for the given ones,
-- because a jump lands on the oldest entry.
create function :schema.job_overdue(p_floor_ms double precision, p_kind text[], p_version integer[])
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
