-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0003_inbox.sql
-- One row per message a consumer has applied. No check constraints: the server reads each anew for every insert.
create table :schema.inbox (
  -- First 16 bytes of SHA-256 over length-prefixed consumer, source and message id: the only key column.
  id uuid not null,
  consumer text not null,
  -- Namespace of the message id: the CloudEvents source, or what the consumer was told; '' when ids need none.
  source text not null,
  message_id text not null,
  -- SHA-256 of the content, so that the same id with other content is told (R33).
  fingerprint bytea not null,
  handled_at timestamptz not null default clock_timestamp(),
  expires_at timestamptz not null,
  member_digests bytea,
  -- As src/domain/inbox/message/stored-result.ts writes it, or encrypted. Null if the handler has no result, empty if it was erased.
  result text,
  constraint inbox_pkey primary key (id)
);

-- From 0003_inbox.sql
create index inbox_expires_at on :schema.inbox (expires_at);

-- From 0003_inbox.sql
-- Messages that a person has to look at. Never removed by age.
create table :schema.inbox_quarantine (
  id bigint not null generated always as identity,
  -- Id of the mark the message would have; for a message without identity a hash of its content.
  mark_id uuid not null,
  consumer text not null,
  -- Null = the message has no usable identity.
  message_id text,
  source text not null,
  fingerprint bytea not null,
  reason text not null,
  attempts integer not null default 0,
  queue text not null,
  topic text not null,
  type text,
  content_type text,
  ordering_key text,
  sent_at timestamptz,
  transport text not null,
  body bytea not null,
  last_error text,
  history jsonb not null default '[]'::jsonb,
  received_at timestamptz not null,
  quarantined_at timestamptz not null default clock_timestamp(),
  constraint inbox_quarantine_pkey primary key (id),
  constraint inbox_quarantine_reason check (reason = any (array['no-identity'::text, 'undecodable'::text, 'mismatch'::text, 'expired'::text, 'exhausted'::text, 'refused'::text]))
);

-- From 0003_inbox.sql
create index inbox_quarantine_consumer on :schema.inbox_quarantine (consumer, id);

-- From 0003_inbox.sql
create index inbox_quarantine_mark on :schema.inbox_quarantine (mark_id);

-- From 0003_inbox.sql
-- Highest version seen of each entity, per consumer (R35).
create table :schema.inbox_version (
  -- First 16 bytes of SHA-256 over length-prefixed consumer and entity.
  id uuid not null,
  consumer text not null,
  entity text not null,
  version bigint not null,
  updated_at timestamptz not null default clock_timestamp(),
  constraint inbox_version_pkey primary key (id)
);

-- From 0003_inbox.sql
-- Messages that were taken off the broker and are not applied yet: failed and due later, without a handler, stopped
-- behind another message of their key, or claimed by a consumer right now. Everything needed to deliver them again.
create table :schema.inbox_waiting (
  id uuid not null,
  -- Order of arrival; the order of redelivery inside one ordering key.
  seq bigint not null generated always as identity,
  consumer text not null,
  source text not null,
  message_id text not null,
  fingerprint bytea not null,
  reason text not null,
  -- Counted when claimed, not when failed: a message that ends its process is counted too (I15).
  attempts integer not null default 0,
  -- When it may be claimed; while claimed, when the claim ends by itself.
  due_at timestamptz not null,
  -- The claim: a random UUID of the consumer instance; null = not claimed. With attempts it is the fence.
  owner uuid,
  -- An operator's word that a mark past its retention does not stop this message (B81).
  override boolean not null default false,
  -- The delivery as it was received.
  queue text not null,
  topic text not null,
  type text,
  content_type text,
  ordering_key text,
  sent_at timestamptz,
  transport text not null,
  body bytea not null,
  last_error text,
  history jsonb not null default '[]'::jsonb,
  created_at timestamptz not null default clock_timestamp(),
  member_digests bytea,
  -- A due row may sleep while an earlier row of its key has its id in `wakes`. Its `due_at` is then 'epoch', below the part of
  -- the index that a claim reads. One transaction writes both rows, so a delete of the earlier row either sees that the later one
  -- sleeps, or fails to serialize.
  wakes uuid,
  constraint inbox_waiting_pkey primary key (id),
  constraint inbox_waiting_attempts check (attempts >= 0),
  constraint inbox_waiting_reason check (reason = any (array['failed'::text, 'no-handler'::text, 'behind'::text, 'claimed'::text, 'redriven'::text]))
);

-- From 0003_inbox.sql
create index inbox_waiting_due on :schema.inbox_waiting (consumer, due_at);

-- From 0003_inbox.sql
create index inbox_waiting_key on :schema.inbox_waiting (consumer, ordering_key, seq) where ordering_key is not null;

-- From 0017_inspection.sql
-- The condition is always true. Only statements that repeat it can use the index, so claims keep their own.
create index inbox_waiting_oldest on :schema.inbox_waiting (consumer, seq) where seq > 0;

-- From 0024_inbox_sleep.sql
-- A row whose type has no handler sleeps with a `due_at` of 1900, until a claim lists that type. Only this index has the
-- collation, so a statement that names it can use no other.
create index inbox_waiting_unhandled on :schema.inbox_waiting (consumer collate "C", type, seq) where (due_at <= '1900-01-01 00:00:00+00'::timestamptz) is true;

-- From 0024_inbox_sleep.sql
create trigger inbox_wake_next after delete on :schema.inbox_waiting for each row when (old.wakes is not null) execute function :schema.inbox_wake_next();

-- From 0024_inbox_sleep.sql
-- After a move of the database, a new `seq` may put a row behind the one that it has to wake. Deferred, because `renumber`
-- finds its rows by their places, which a wake-up changes.
create constraint trigger inbox_wake_renumbered after update of seq on :schema.inbox_waiting deferrable initially deferred for each row when (old.wakes is not null) execute function :schema.inbox_wake_next();

-- From 0026_inbox_ahead.sql
-- Those of the messages of one transaction that must wait for an earlier row of their key. A message does not wait for a row
-- that comes before it in the list, unless that one waits. Without `p_may_wait` every row of its key counts as earlier.
create or replace function :schema.inbox_behind(p_consumer text, p_ids uuid[], p_keys text[],
    p_may_wait boolean)
  returns uuid[]
  language plpgsql
  stable
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set enable_sort to 'off'
  set jit to 'off'
  set plan_cache_mode to 'force_generic_plan'
as $function$
declare
  v_keys text[];
  v_positions bigint[];
begin
  select pg_catalog.array_agg(given.key), pg_catalog.array_agg(given.position) into v_keys, v_positions
  from unnest(p_ids, p_keys) with ordinality as given(id, key, position)
  where given.key is not null and (
    select not p_may_wait or coalesce(pg_catalog.array_position(p_ids, earlier.id) > given.position, true)
    from :schema.inbox_waiting earlier
    where earlier.consumer = p_consumer and earlier.ordering_key = given.key and earlier.seq < coalesce(
      case when p_may_wait then (select own.seq from :schema.inbox_waiting own where own.id = given.id) end, 9223372036854775807
    )
    order by earlier.seq desc limit 1
  );
  if v_keys is null then
    return '{}';
  end if;
  return array(
    select given.id from unnest(p_ids, p_keys) with ordinality as given(id, key, position)
    where given.position >= v_positions[pg_catalog.array_position(v_keys, given.key)]
  );
end
$function$;

-- From 0003_inbox.sql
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

-- From 0064_poll_floors.sql
-- Reads due rows until it has claimed p_limit, and puts those to sleep that it finds behind another row. It waits for no lock.
-- If it claims nothing, it returns one row with a null r_claimed.
--   r_suspects   it has passed a due row that still has an owner
--   r_more       it has stopped because it put p_sleep_max rows to sleep
--   r_entries, r_oldest_at   those of inbox_front, which also explains the last two arguments
create or replace function :schema.inbox_claim_due(p_consumer text, p_owner uuid,
    p_lease_ms bigint, p_limit integer, p_except uuid[], p_types text[], p_heads_only boolean, p_sleep_max integer,
    p_floor_ms double precision default null::double precision, p_held uuid[] default null::uuid[])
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

-- From 0064_poll_floors.sql
-- Claims the first rows of their keys among those that are due first. With `p_per_key` over 1 it adds the rows behind them.
-- It takes no further row after `p_bytes_max`. If it claims nothing, it returns one row without `claimed`.
--   passed    it has left the due rows to a look at all of them. With `p_may_pass` it also does so if many are in its way.
--   checked   the row is the first of its key, and its message has no mark
--   entries, oldest_at   those of inbox_front, which also explains the last two arguments
create or replace function :schema.inbox_claim_next(p_consumer text, p_owner uuid,
    p_lease_ms bigint, p_limit integer, p_among integer, p_bytes_max bigint, p_per_key integer,
    p_counted integer, p_except uuid[], p_types text[], p_may_pass boolean, p_floor_ms double precision default null::double precision,
    p_held uuid[] default null::uuid[])
  returns table(suspects boolean, passed boolean, checked boolean, claimed :schema.inbox_waiting,
    entries bigint, oldest_at timestamptz)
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

-- From 0064_poll_floors.sql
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
    and (reason <> 'no-handler' or p_types is null or type = any(p_types))
  order by due_at limit 1;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - r_entries;
  r_oldest_at := least(r_oldest_at, r_due_at, p_now);
end
$function$;

-- From 0003_inbox.sql
-- Adds one entry to a history; only the newest 50 are kept.
create or replace function :schema.inbox_history(p_history jsonb, p_entry jsonb)
  returns jsonb
  language sql
  immutable
as $function$
  select case when pg_catalog.jsonb_array_length(p_history) >= 50 then p_history - 0 else p_history end || p_entry
$function$;

-- From 0042_serializable.sql
-- Locks the waiting rows with these ids, and returns their places. An upsert finds them without a predicate lock.
create or replace function :schema.inbox_hold(p_ids uuid[])
  returns tid[]
  language plpgsql
  set enable_seqscan to 'off'
  set lock_timeout to '2s'
as $function$
declare
  v_places tid[];
  v_probes tid[];
begin
  with met as (
    insert into :schema.inbox_waiting as waiting (id, seq, consumer, source, message_id, fingerprint, reason, due_at, queue, topic,
      transport, body)
    overriding system value
    select id, 0, '', '', '', '', 'claimed', 'infinity', '', '', '', '' from pg_catalog.unnest(p_ids) id group by id order by id
    on conflict (id) do update set owner = waiting.owner
    returning ctid as place, consumer = '' and seq = 0 as is_probe
  )
  select pg_catalog.array_agg(place) filter (where not is_probe), pg_catalog.array_agg(place) filter (where is_probe)
  into v_places, v_probes from met;
  delete from :schema.inbox_waiting where ctid = any(v_probes);
  return v_places;
end
$function$;

-- From 0003_inbox.sql
-- Moves quarantined messages back to waiting under their own ids (R45), with an audit row in the same transaction
-- (I16). One row of answer per id given: redriven, no-identity, waiting (its id waits already), absent.
create or replace function :schema.inbox_redrive(p_ids bigint[], p_override boolean,
    p_actor text, p_reason text)
  returns table(given bigint, result text)
  language plpgsql
as $function$
declare
  v_row :schema.inbox_quarantine;
begin
  foreach given in array p_ids loop
    select * into v_row from :schema.inbox_quarantine q where q.id = given for update;
    if not found then
      result := 'absent';
    elsif v_row.message_id is null then
      result := 'no-identity';
    else
      insert into :schema.inbox_waiting (id, consumer, source, message_id, fingerprint, reason, attempts, due_at,
        override, queue, topic, type, content_type, ordering_key, sent_at, transport, body, last_error, history)
      values (v_row.mark_id, v_row.consumer, v_row.source, v_row.message_id, v_row.fingerprint, 'redriven', 0,
        pg_catalog.clock_timestamp(), p_override, v_row.queue, v_row.topic, v_row.type, v_row.content_type,
        v_row.ordering_key, v_row.sent_at, v_row.transport, v_row.body, v_row.last_error,
        :schema.inbox_history(v_row.history, pg_catalog.jsonb_build_object(
          'at', pg_catalog.clock_timestamp(), 'event', 'redriven', 'by', p_actor, 'reason', p_reason,
          'override', p_override)))
      on conflict (id) do nothing;
      if found then
        delete from :schema.inbox_quarantine q where q.id = given;
        insert into :schema.audit (actor, act, subject, reason, detail)
        values (p_actor, 'inbox.redrive', v_row.consumer || '/' || v_row.mark_id, p_reason,
          pg_catalog.jsonb_build_object('quarantine', given, 'was', v_row.reason, 'attempts', v_row.attempts,
            'override', p_override)::text);
        result := 'redriven';
      else
        result := 'waiting';
      end if;
    end if;
    return next;
  end loop;
end
$function$;

-- From 0003_inbox.sql
-- Refuses from inside an expression, which costs nothing while nothing is refused: turns the COMMIT behind it into a
-- rollback (EO004).
create or replace function :schema.inbox_refuse(p_why text)
  returns text
  language plpgsql
as $function$
begin
  raise exception '%', p_why using errcode = 'EO004';
end
$function$;

-- From 0003_inbox.sql
-- The last statement before COMMIT of a message that was claimed: it must still be the transaction that took the mark
-- (a work may have ended it), and the claim must still be ours (another consumer may have taken it over).
create or replace function :schema.inbox_seal(p_transaction text, p_id uuid, p_owner uuid, p_attempts integer)
  returns void
  language plpgsql
  set enable_seqscan to 'off'
as $function$
begin
  if pg_catalog.pg_current_xact_id_if_assigned()::text is distinct from p_transaction then
    raise exception 'ended' using errcode = 'EO004';
  end if;
  delete from :schema.inbox_waiting where id = p_id and owner = p_owner and attempts = p_attempts;
  if not found then
    raise exception 'fenced' using errcode = 'EO004';
  end if;
end
$function$;

-- From 0042_serializable.sql
-- inbox_seal_many for SERIALIZABLE. It clears `wakes` and wakes the next rows itself, because the trigger would search for them.
create or replace function :schema.inbox_seal_held(p_transaction text, p_ids uuid[],
    p_owners uuid[], p_attempts integer[])
  returns void
  language plpgsql
  set enable_seqscan to 'off'
as $function$
declare
  v_places tid[];
  v_is_ours boolean;
  v_next uuid[];
begin
  if pg_catalog.pg_current_xact_id_if_assigned()::text is distinct from p_transaction then
    raise exception 'ended' using errcode = 'EO004';
  end if;
  v_places := :schema.inbox_hold(p_ids);
  select pg_catalog.array_agg(owner order by id) = p_owners and pg_catalog.array_agg(attempts order by id) = p_attempts,
    pg_catalog.array_agg(wakes) filter (where wakes <> all(p_ids))
  into v_is_ours, v_next from :schema.inbox_waiting where ctid = any(v_places);
  if v_is_ours is not true then
    raise exception 'fenced' using errcode = 'EO004';
  end if;
  with cleared as (update :schema.inbox_waiting set wakes = null where ctid = any(v_places) returning ctid as place)
  select pg_catalog.array_agg(place) into v_places from cleared;
  delete from :schema.inbox_waiting where ctid = any(v_places);
  if v_next is null then
    return;
  end if;
  begin
    v_places := :schema.inbox_hold(v_next);
    update :schema.inbox_waiting set due_at = least(created_at, pg_catalog.clock_timestamp())
    where ctid = any(v_places) and (due_at <= 'epoch') is true;
  exception when serialization_failure or lock_not_available then
    -- One of them is awake and in use. A search leaves that one alone.
    perform :schema.inbox_wake(v_next);
  end;
end
$function$;

-- From 0026_inbox_ahead.sql
-- inbox_seal for a batch. The lists are in the order of the ids, and so are the locks, like those of a renewal.
create or replace function :schema.inbox_seal_many(p_transaction text, p_ids uuid[],
    p_owners uuid[], p_attempts integer[])
  returns void
  language plpgsql
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set jit to 'off'
as $function$
declare
  v_is_ours boolean;
begin
  if pg_catalog.pg_current_xact_id_if_assigned()::text is distinct from p_transaction then
    raise exception 'ended' using errcode = 'EO004';
  end if;
  with deleted as (delete from :schema.inbox_waiting where id = any(p_ids) returning id, owner, attempts)
  select pg_catalog.array_agg(owner order by id) = p_owners and pg_catalog.array_agg(attempts order by id) = p_attempts
  into v_is_ours from deleted;
  if v_is_ours is not true then
    raise exception 'fenced' using errcode = 'EO004';
  end if;
end
$function$;

-- From 0024_inbox_sleep.sql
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
  where id = any(p_ids) and (due_at <= 'epoch') is true;
  return found;
end
$function$;

-- From 0024_inbox_sleep.sql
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

-- From 0024_inbox_sleep.sql
create or replace function :schema.inbox_wake_next()
  returns trigger
  language plpgsql
as $function$
begin
  perform :schema.inbox_wake(array[old.wakes]);
  return null;
end
$function$;
