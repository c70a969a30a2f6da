-- Claiming and waking the messages that wait.
--
-- These functions fix their plans, because the table is often empty when it is analysed, and full a moment later. `is true`
-- hides a condition from the indexes, which leaves the planner one index for each table that it reads.

-- Writes down that a redelivered message is about to run, before it runs: attempt 1, claimed (I15).
--   'claimed'      it runs now, alone
--   'duplicate', 'mismatch', 'expired'   a mark is there
--   'stored'       it waits already and comes again from here; the broker's copy is not needed
--   'quarantined'  it lies in quarantine with the same content
--   'busy'         it is being worked on
create or replace function :schema.inbox_claim(p_id uuid, p_lock_high integer, p_lock_low integer,
    p_consumer text, p_source text, p_message_id text, p_fingerprint bytea, p_owner uuid, p_lease_ms bigint,
    p_queue text, p_topic text, p_type text, p_content_type text, p_ordering_key text, p_sent_at timestamptz,
    p_transport text, p_body bytea)
  returns text
  language plpgsql
  set enable_seqscan to 'off'
as $function$
declare
  v_fingerprint bytea;
  v_expires_at timestamptz;
begin
  if pg_catalog.pg_is_in_recovery() then
    raise exception 'standby' using errcode = 'EO005';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_lock_high, p_lock_low) then
    return 'busy';
  end if;
  select fingerprint, expires_at into v_fingerprint, v_expires_at from :schema.inbox where id = p_id;
  if found then
    return case
      when v_fingerprint <> p_fingerprint then 'mismatch'
      when v_expires_at <= pg_catalog.clock_timestamp() then 'expired'
      else 'duplicate'
    end;
  end if;
  if exists (
    select from :schema.inbox_quarantine where mark_id = p_id and fingerprint = p_fingerprint and message_id is not null
  ) then
    return 'quarantined';
  end if;
  insert into :schema.inbox_waiting (id, consumer, source, message_id, fingerprint, reason, attempts, due_at, owner,
    queue, topic, type, content_type, ordering_key, sent_at, transport, body)
  values (p_id, p_consumer, p_source, p_message_id, p_fingerprint, 'claimed', 1,
    pg_catalog.clock_timestamp() + p_lease_ms * interval '1 millisecond', p_owner,
    p_queue, p_topic, p_type, p_content_type, p_ordering_key, p_sent_at, p_transport, p_body)
  on conflict (id) do nothing;
  if found then
    -- The broker still has the message: a count that a crash of the server loses is no message lost, and messages that
    -- are handled one after another should not wait for the disk twice.
    perform pg_catalog.set_config('synchronous_commit', 'off', true);
    return 'claimed';
  end if;
  -- Written, although nothing changes: 'stored' lets the broker forget the message, so the row must be on disk.
  update :schema.inbox_waiting set due_at = due_at where id = p_id returning fingerprint into v_fingerprint;
  return case when not found then 'busy' when v_fingerprint <> p_fingerprint then 'mismatch' else 'stored' end;
end
$function$;

-- Reads due rows until it has claimed p_limit, and puts those to sleep that it finds behind another row. It waits for no lock.
-- If it claims nothing, it returns one row with a null r_claimed.
--   r_suspects   it has passed a due row that still has an owner
--   r_more       it has stopped because it put p_sleep_max rows to sleep
--   r_entries, r_oldest_at   those of inbox_front, which also explains the last two arguments
create or replace function :schema.inbox_claim_due(p_consumer text, p_owner uuid,
    p_lease_ms bigint, p_limit integer, p_except uuid[], p_types text[], p_heads_only boolean, p_sleep_max integer,
    p_floor_ms double precision, p_held uuid[])
  returns table(r_suspects boolean, r_more boolean, r_claimed :schema.inbox_waiting,
    r_entries bigint, r_oldest_at timestamptz)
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
      and waiting.reason <> 'quarantined' and (waiting.reason <> 'no-handler' or p_types is null or waiting.type = any(p_types))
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
      returning r_suspects, r_more, case when waiting.body_id is null then waiting else :schema.inbox_whole(waiting) end,
        r_entries, least(r_oldest_at, case when wakes is not null then created_at end);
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

-- The first row of a consumer that is due between p_after and p_now, and not before p_floor_ms. A null floor is a full look.
-- src/adapters/stores/postgres/connection/low-water-marks.ts makes the next floor of r_entries and r_oldest_at.
--
-- A row that is woken or given back is due from its arrival. So r_oldest_at does not pass the arrival of a row of p_held that will
-- wake another, or that may be given back untried.
create or replace function :schema.inbox_front(p_consumer text, p_types text[], p_after timestamptz,
    p_now timestamptz, p_floor_ms double precision, p_held uuid[], out r_due_at timestamptz, out r_entries bigint,
    out r_oldest_at timestamptz)
  returns record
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
    and reason <> 'quarantined' and (reason <> 'no-handler' or p_types is null or type = any(p_types))
  order by due_at limit 1;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - r_entries;
  r_oldest_at := least(r_oldest_at, r_due_at, p_now);
end
$function$;

-- A woken row gets back its place among the rows of other keys.
create or replace function :schema.inbox_wake(p_ids uuid[])
  returns boolean
  language plpgsql
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set plan_cache_mode to 'force_generic_plan'
as $function$
begin
  update :schema.inbox_waiting set due_at = least(created_at, pg_catalog.clock_timestamp())
  where id = any(p_ids) and (due_at <= 'epoch') is true and reason <> 'quarantined';
  return found;
end
$function$;

-- Wakes the row that slept behind a deleted one.
create or replace function :schema.inbox_wake_next()
  returns trigger
  language plpgsql
as $function$
begin
  perform :schema.inbox_wake(array[old.wakes]);
  return null;
end
$function$;

-- Wakes up to 1,000 rows that now have a handler. Null stands for all types. The claims that call it fix its plans.
create or replace function :schema.inbox_wake_handled(p_consumer text, p_types text[])
  returns void
  language plpgsql
as $function$
declare
  v_ids uuid[];
begin
  if p_types is null then
    v_ids := array(
      select id from :schema.inbox_waiting
      where consumer collate pg_catalog."C" = p_consumer and (due_at <= '1900-01-01 00:00+00') is true
      limit 1000 for update skip locked
    );
  else
    v_ids := array(
      select id from :schema.inbox_waiting
      where consumer collate pg_catalog."C" = p_consumer and type = any(p_types) and (due_at <= '1900-01-01 00:00+00') is true
      limit 1000 for update skip locked
    );
  end if;
  if v_ids <> '{}' then
    perform :schema.inbox_wake(v_ids);
  end if;
end
$function$;
