-- The marks of handled messages, and the seals of their transactions.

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

-- Whether any row of this key waits. The settings of `inbox_behind` would cost a consumer a sixth of its rate.
create or replace function :schema.inbox_has_key(p_consumer text, p_key text)
  returns boolean
  language plpgsql
  stable
  set enable_seqscan to 'off'
as $function$
begin
  return (select seq from :schema.inbox_waiting where consumer = p_consumer and ordering_key = p_key order by ordering_key, seq limit 1)
    is not null;
end
$function$;

-- Those of the messages of one transaction that must wait for an earlier row of their key. A message does not wait for a row
-- that comes before it in the list, unless that one waits. Without `p_may_wait` every row of its key counts as earlier.
-- So it does for the copy of a quarantined message, because only an attempt at that message's row can free the key.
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
    select not p_may_wait or coalesce(pg_catalog.array_position(p_ids, earlier.id) >= given.position, true)
    from :schema.inbox_waiting earlier
    where earlier.consumer = p_consumer and earlier.ordering_key = given.key and earlier.seq < coalesce(
      case when p_may_wait then (
        select own.seq from :schema.inbox_waiting own where own.id = given.id and own.reason <> 'quarantined'
      ) end, 9223372036854775807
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
    where ctid = any(v_places) and (due_at <= 'epoch') is true and reason <> 'quarantined';
  exception when serialization_failure or lock_not_available then
    -- One of them is awake and in use. A search leaves that one alone.
    perform :schema.inbox_wake(v_next);
  end;
end
$function$;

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

-- inbox_seal_many if rows share their bodies. COMMIT locks the bodies in the order of the deletes, so all listeners delete in one order.
create or replace function :schema.inbox_seal_sharing(p_transaction text, p_ids uuid[],
    p_owners uuid[], p_attempts integer[])
  returns void
  language plpgsql
  set enable_seqscan to 'off'
as $function$
declare
  v_claim record;
begin
  for v_claim in
    with locked as materialized (select id, body_id from :schema.inbox_waiting where id = any(p_ids) order by id for update)
    select given.* from unnest(p_ids, p_owners, p_attempts) as given(id, owner, attempts) left join locked using (id)
    order by locked.body_id
  loop
    perform :schema.inbox_seal(p_transaction, v_claim.id, v_claim.owner, v_claim.attempts);
  end loop;
end
$function$;

-- A statement that names pg_terminate_backend needs the right to it even if it never reaches the call.
create or replace function :schema.end_session()
  returns boolean
  language plpgsql
as $function$
begin
  perform :schema.refuse_transaction();
  return true;
end
$function$;
